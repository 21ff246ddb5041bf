"""The pieces of a generated page."""
import re

# A line of an indented example, code in backticks, or else a character that Markdown would interpret.
SPECIAL = re.compile(r"^ {4}.*$|`+[^`]*`+|([<*\[])", re.MULTILINE)
# The last line of a list, if an ordinary line follows at once. Markdown would add that line to the list.
END_OF_LIST = re.compile(r"^(- .*\n(?:  .*\n)*)(?=\w)", re.MULTILINE)


def heading(level: int, name: str) -> str:
    return f"{'#' * level} `{name}`"


def code(language: str, text: str) -> str:
    return f"```{language}\n{text.rstrip()}\n```"


def prose(comment: str) -> str:
    """A comment or docstring as Markdown."""
    escaped = SPECIAL.sub(lambda found: "\\" + found[1] if found[1] else found[0], comment)
    return END_OF_LIST.sub(r"\1\n", escaped)
