"""Checks the links within a built site. Links to other sites are not followed."""
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    """The anchors and links of an HTML file."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(file.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and not urlsplit(value).scheme:
                self.links.append(value)


def check(site: Path) -> tuple[int, list[str]]:
    """Returns the number of links, and a line for each broken one."""
    pages = {file: Page(file) for file in sorted(site.rglob("*.html"))}
    broken = []
    for file, page in pages.items():
        for link in page.links:
            url = urlsplit(link)
            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            if not (target.is_relative_to(site) and target.is_file()):
                broken.append(f"{file.relative_to(site)}: there is no file {link}")
            elif url.fragment and (target not in pages or unquote(url.fragment) not in pages[target].anchors):
                broken.append(f"{file.relative_to(site)}: there is no heading {link}")
    return sum(len(page.links) for page in pages.values()), broken
