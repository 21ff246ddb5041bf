"""Checks that the manual has an entry for each logged message, and a message for each entry.

An entry is a row of a table whose first cell is a code span: words of the message, with `…` for each placeholder.
`python3 xtask/manual/messages.py` runs only this check, and needs no build.
"""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

PAGE = "docs/reference/log-messages.md"

#: The folders whose messages the page has to list.
FOLDERS = ["shm/src", "registry/src", "message/src", "rmw/src", "ffi/src", "ffi/include", "tools/client/src"]

#: The calls whose text is built in another place, by their file and the start of their arguments. A place is a file and
#: the start of a statement, function or block in it. Each string of three or more words there is a message.
BUILT_ELSEWHERE: dict[tuple[str, str], list[tuple[str, str]]] = {
    # Passes on the warnings of `shoal record`.
    ("ffi/src/captures/recorder.rs", "warning"): [],
    ("ffi/src/entry/init.rs", "&warning"): [("rmw/src/values/config/ignored.rs", "(!set.is_empty())")],
    ("ffi/src/entry/init.rs", "ignored::UNSECURED"): [("rmw/src/values/config/ignored.rs", "const UNSECURED")],
    ("registry/src/removed_files/detection.rs", '"{}: {}"'): [
        ("registry/src/removed_files/warnings.rs", "fn warning"),
        ("shm/src/segment/error.rs", "const REMOVED"),
    ],
    ("rmw/src/domain/losses.rs", '"{}", line('): [("rmw/src/domain/losses.rs", "match cause")],
    ("rmw/src/domain/losses.rs", '"{line}"'): [("rmw/src/writing/warnings.rs", "impl Warnings")],
    ("rmw/src/domain/matching/rules.rs", '"{warning}"'): [("rmw/src/domain/matching/rules.rs", "Some(format!(")],
    ("rmw/src/reading/data_reader/orphaned_journals.rs", '"{}", unreadable('): [
        ("rmw/src/reading/data_reader/orphaned_journals.rs", "let unreadable"),
    ],
    ("rmw/src/values/config/file.rs", '"{line}"'): [("rmw/src/values/config/file.rs", "let line = format!(")],
    # Only tests have crash points.
    ("shm/src/crash.rs", '"crash point'): [],
    ("tools/client/src/first_messages.rs", '"{}. Give'): [("tools/client/src/first_messages.rs", "const MISSED")],
    ("tools/client/src/tap.rs", '"{topic}: {reason}"'): [("rmw/src/domain/extensions/keys.rs", "let failed")],
}

# A call that logs, up to its arguments. Those of rcutils begin with the name of the logger.
CALL = re.compile(r'(?:\b(?:warn|info|error|eprintln)!|\blog::warn)\(\s*|\bRCUTILS_LOG_\w+_NAMED\(\s*"\w+",\s*')
STRING = r'"(?:\\.|[^"\\])*"'
TOKEN = re.compile(rf"//[^\n]*|'(?:\\.|[^'\\])'|{STRING}(?:\s*{STRING})*|[][(){{}};]", re.DOTALL)
TEST_MODULE = re.compile(r"^#\[cfg\((?:all\()?test\b.*\nmod \w+ \{\n(?s:.*?)^\}$", re.MULTILINE)
ENTRY = re.compile(r"^\| `([^`]+)` \|", re.MULTILINE)


def code_of(file: Path) -> str:
    """The text of a source file without its comments and unit tests."""
    code = TEST_MODULE.sub("", file.read_text("utf-8"))
    return TOKEN.sub(lambda token: "" if token[0].startswith("//") else token[0], code)


def strings(code: str, start: int) -> Iterator[str]:
    """The strings from `start` to the end of that statement, block or list of arguments, with `…` for placeholders."""
    depth = 0
    for match in TOKEN.finditer(code, start):
        token = match[0]
        if token.startswith('"'):
            text = "".join(part[1:-1] for part in re.findall(STRING, token, re.DOTALL))
            yield re.sub(r"\{[^{}]*\}|%s", "…", re.sub(r"\\\n\s*", "", text)).replace('\\"', '"')
        elif token in "([{":
            depth += 1
        elif token in ")]}":
            depth -= 1
        if depth < 0 or (depth == 0 and token in ";}"):
            return


def words(text: str) -> list[str]:
    return re.findall(r"[a-z_]+", text.lower())


def messages_at(root: Path, file: str, beginning: str) -> list[str]:
    """The messages in a place of `BUILT_ELSEWHERE`. Empty if that place is gone."""
    code = code_of(root / file) if (root / file).exists() else ""
    if beginning not in code:
        return []
    return [text for text in strings(code, code.index(beginning)) if len(words(text)) >= 3]


def calls(root: Path) -> Iterator[tuple[str, str]]:
    """The file of each call that logs, and the code from its arguments on."""
    for folder in FOLDERS:
        for path in sorted((root / folder).rglob("*.*")):
            file = path.relative_to(root)
            if path.suffix in (".rs", ".cc", ".hpp") and "tests" not in file.with_suffix("").parts:
                code = code_of(path)
                yield from ((str(file), code[call.end():]) for call in CALL.finditer(code))


def logged(root: Path) -> tuple[dict[str, str], list[str]]:
    """Each logged message with its file, and what is wrong with `BUILT_ELSEWHERE`."""
    messages: dict[str, str] = {}
    problems: list[str] = []
    unused = set(BUILT_ELSEWHERE)
    for file, arguments in calls(root):
        key = next((key for key in BUILT_ELSEWHERE if key[0] == file and arguments.startswith(key[1])), None)
        text = next(strings(arguments, 0), "")
        if key:
            unused.discard(key)
        elif words(text):
            messages[text] = file
        else:
            problems.append(f"{file}: add this call to BUILT_ELSEWHERE in {__file__}: {arguments.splitlines()[0]}")
    for places in BUILT_ELSEWHERE.values():
        for file, beginning in places:
            found = messages_at(root, file, beginning)
            messages.update(dict.fromkeys(found, file))
            if not found:
                unused.add((file, beginning))
    problems += [f"{file} has no `{code}` with a message: correct {__file__}" for file, code in sorted(unused)]
    return messages, problems


def check(root: Path) -> list[str]:
    """What is wrong with the page."""
    messages, problems = logged(root)
    page = (root / PAGE).read_text("utf-8")
    entries = ENTRY.findall(page)
    for text, file in messages.items():
        if not any(entry in text for entry in entries):
            problems.append(f"{PAGE} needs an entry for this message of {file}: {text}")
    for entry in entries:
        count = sum(entry in text for text in messages)
        if count != 1:
            problems.append(f"{PAGE}: {count} messages have the words `{entry}`; exactly one should")
    for section in page.split("\n## "):
        rows = ENTRY.findall(section)
        for first, second in zip(rows, rows[1:]):
            if words(first) > words(second):
                problems.append(f"{PAGE}: in alphabetical order, `{second}` comes before `{first}`")
    return problems


if __name__ == "__main__":
    sys.exit("\n".join(check(Path(__file__).resolve().parents[2])) or 0)
