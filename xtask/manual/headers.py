"""The references of the C and C++ APIs, from the declarations and `///` comments of the headers.

The headers are split at semicolons and braces, and not compiled, because they include rclcpp, which no wheel has.
"""
import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from .markdown import code, heading, prose

NOT_CODE = re.compile(r"""//.*|^ *#.*|"(?:\\.|[^"\\\n])*"|'\\?.'""", re.MULTILINE)
ACCESS = ("public:", "protected:", "private:")


@dataclass
class Declaration:
    # The comments and preprocessor lines since the previous declaration.
    before: str
    # The text before the braces, and the text between them.
    head: str
    body: str
    whole: str


def documentation(text: str) -> str:
    """The `///` comments of `text`, as Markdown."""
    comment = "\n".join(re.findall(r"^ */// ?(?!.*\\file)(.*)", text, re.MULTILINE))
    return prose(comment.replace("\\code", "```cpp").replace("\\endcode", "```"))


def between_declarations(paragraphs: list[str]) -> Iterator[str]:
    """The blocks for the titles of sections, for macros, and for comments on a whole file or section."""
    for paragraph in paragraphs:
        if title := re.fullmatch(r"// (.*\w)", paragraph):
            yield f"## {title[1]}"
        elif macro := re.search(r"^#define (\w+) .+", paragraph, re.MULTILINE):
            yield heading(3, macro[1])
            yield code("cpp", macro[0])
        yield documentation(paragraph)


def declarations(text: str) -> Iterator[Declaration]:
    """The declarations and access labels of one scope."""
    bare = NOT_CODE.sub(lambda found: " " * len(found[0]), text)
    previous_end = 0
    depth = 0
    brace = None
    for token in re.finditer("|".join(["[(){};]", *ACCESS]), bare):
        if token[0] == "{" and depth == 0:
            brace = token.start()
        if token[0] in "({":
            depth += 1
        elif token[0] in ")}":
            depth -= 1
        # A type ends at the semicolon after its brace, and a function or namespace at the brace itself.
        if depth > 0 or token[0] == ")" or (token[0] == "}" and re.match(r" *\w*;", bare[token.end():])):
            continue
        end = token.end()
        start = end - len(bare[previous_end:end].lstrip())
        indent = " " * (start - text.rfind("\n", 0, start) - 1)
        yield Declaration(
            before=text[previous_end:start],
            head=textwrap.dedent(indent + text[start:brace or end]).rstrip("; \n"),
            body=text[brace + 1:bare.rindex("}", 0, end)] if brace else "",
            whole=textwrap.dedent(indent + text[start:end]),
        )
        previous_end = end
        brace = None


def name_of(declaration: str) -> str:
    """The name that a type, function or variable is given."""
    plain = re.sub(r"\Atemplate.*?>\n", "", NOT_CODE.sub("", declaration), flags=re.DOTALL)
    patterns = [r"^(?:class|struct|enum class|enum|using) ([\w:]+)", r"^typedef .*\(\* ?(\w+)\)",
                r"(operator\b[^(]*|~?\w+)\(", r"(\w+)(?: = .*)?;$"]
    for pattern in patterns:
        if found := re.search(pattern, plain):
            return found[1]
    raise ValueError(f"cannot find the name in this declaration: {declaration}")


def describe(text: str, scope: str = "", level: int = 3, is_public: bool = True) -> Iterator[str]:
    """The blocks for the public declarations of a header, namespace or class."""
    previous_name = ""
    for item in declarations(text):
        *paragraphs, comment = item.before.split("\n\n")
        if is_public:
            yield from between_declarations(paragraphs)
        if item.head in ACCESS:
            is_public = item.head == "public:"
        elif item.head == 'extern "C"':
            yield from describe(item.body)
        elif item.head == "namespace shoal":
            yield from describe(item.body, "shoal::")
        elif is_public and not item.head.startswith(("namespace detail", "static_assert")):
            is_class = re.search(r"^class ", item.head, re.MULTILINE)
            # Structs and enums are shown whole. A constructor is shown without its initializers.
            shown = re.sub(r"\s+: [\w:<>]+\(.*", "", item.head, flags=re.DOTALL) + ";"
            if not is_class and "(" not in item.head:
                shown = item.whole
            name = scope + name_of(shown)
            if name != previous_name:
                yield heading(level, name)
            previous_name = name
            yield code("cpp", shown)
            yield documentation(comment)
            if is_class:
                yield from describe(item.body, name.removeprefix("shoal::") + "::", level + 1, is_public=False)


def reference(headers: list[Path]) -> Iterator[str]:
    yield "Generated from the headers. [Extensions](extensions.md) explains the concepts."
    for header in headers:
        yield heading(2, header.name)
        yield from describe(header.read_text("utf-8"))
