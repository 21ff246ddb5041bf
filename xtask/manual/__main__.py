"""Builds the site from the repository's Markdown and from generated references, and checks its lists and links."""
import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from . import commands, headers, links, mdbook, messages, python_api

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SUMMARY = Path("docs/SUMMARY.md")

# The path in a relative Markdown link, without its fragment.
LINKED_PATH = re.compile(r"(?<=\]\()(?!https://)[^)#\s]+(?=[#)])")


def resolve(page: Path, link: str) -> Path:
    """The file that a link on `page` names. Both paths start at the root of the repository."""
    return Path(os.path.normpath(page.parent / link))


def place(file: Path) -> Path:
    """Where a file of the repository goes in the book."""
    if file == SUMMARY:
        return Path("contents.md")
    if file.name == "README.md":
        return file.with_name("index.md")
    if file.parts[0] == "docs":
        return file.relative_to("docs")
    # Browsers show a source file only if it has the suffix of plain text.
    return file if file.suffix == ".md" else file.with_name(file.name + ".txt")


def write(file: Path, content: bytes) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)


def convert(page: Path, source: Path) -> str:
    """The text of a page with the links of the book. Copies the pictures and source files that the page links to."""
    def relink(link: re.Match[str]) -> str:
        file = resolve(page, link[0])
        if file.suffix != ".md" and (ROOT / file).is_file():
            write(source / place(file), (ROOT / file).read_bytes())
        return os.path.relpath(place(file), place(page).parent)

    return LINKED_PATH.sub(relink, (ROOT / page).read_text("utf-8"))


def listed_pages() -> list[Path]:
    """The pages of the summary. Exits if `docs` has a page that is not among them."""
    pages = [resolve(SUMMARY, link) for link in LINKED_PATH.findall((ROOT / SUMMARY).read_text("utf-8"))]
    unlisted = {page.relative_to(ROOT) for page in ROOT.glob("docs/**/*.md")} - {SUMMARY, *pages}
    if unlisted:
        sys.exit(f"add these pages to {SUMMARY}: {', '.join(sorted(map(str, unlisted)))}")
    return pages


def write_source(source: Path, shoal: Path) -> None:
    """Writes all pages of the book and its summary."""
    for page in listed_pages():
        write(source / place(page), convert(page, source).encode())
    references = [
        ("shoal --help", "shoal-help", commands.reference(shoal, ROOT)),
        ("C API", "c-api", headers.reference(sorted(ROOT.glob("ffi/include/*.h")))),
        ("C++ API", "cpp-api", headers.reference(sorted(ROOT.glob("ffi/include/*.hpp")))),
        ("Python API", "python-api", python_api.reference(ROOT / "python/shoal")),
    ]
    part = "# Reference\n\n"
    entries = ""
    for title, name, blocks in references:
        write(source / f"reference/{name}.md", "\n\n".join([f"# {title}", *blocks]).encode())
        entries += f"- [{title}](reference/{name}.md)\n"
    before, after = convert(SUMMARY, source).split(part)
    summary = before + part + entries + after
    write(source / place(SUMMARY), summary.replace("\n# ", "\n## ").encode())
    write(source / "SUMMARY.md", f"{summary}\n[Contents]({place(SUMMARY)})\n".encode())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("home", type=Path, help="the folder for mdBook and the book; the site goes into its `html`")
    parser.add_argument("shoal", type=Path, help="the program `shoal`")
    arguments = parser.parse_args()
    problems = messages.check(ROOT) + commands.unlisted(arguments.shoal, ROOT)
    if problems:
        sys.exit("\n".join(problems))
    home = arguments.home.resolve()
    shutil.rmtree(home / "pages", ignore_errors=True)
    write_source(home / "pages", arguments.shoal)
    for name in ("book.toml", "manual.css"):
        shutil.copy(HERE / name, home)
    subprocess.run([mdbook.ensure(home), "build", home], check=True)
    count, broken = links.check(home / "html")
    if broken:
        sys.exit("\n".join([*broken, f"{len(broken)} of {count} links are broken"]))
    print(f"{count} links are fine in {home / 'html'}")


if __name__ == "__main__":
    main()
