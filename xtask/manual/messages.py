"""Checks that the manual has an entry for each logged message, and a message for each entry.

An entry is a code span in the first cell of a table's row: words of the message, with `…` for each placeholder.
`python3 xtask/manual/messages.py` runs only this check, and needs no build.
"""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

PAGE = "docs/reference/log-messages.md"

#: The folders of the nodes' code. The page has to list the text of each call there that logs.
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
    ("rmw/src/domain/context.rs", '"{warning}"'): [("shm/src/segment/capacity.rs", "Some(format!(")],
    ("rmw/src/domain/losses.rs", '"{}", line('): [("rmw/src/domain/losses.rs", "match cause")],
    ("rmw/src/domain/losses.rs", '"{line}"'): [
        ("rmw/src/writing/kept_samples.rs", "impl Warnings"),
        ("rmw/src/reading/data_reader/rejoining.rs", "fn warn_of_short_history"),
    ],
    ("rmw/src/domain/matching.rs", '"{warning}"'): [("rmw/src/domain/matching.rs", "Some(format!(")],
    ("rmw/src/reading/data_reader/orphaned_journals.rs", '"{}", unreadable('): [
        ("rmw/src/reading/data_reader/orphaned_journals.rs", "let unreadable"),
    ],
    ("rmw/src/values/config/file.rs", '"{line}"'): [("rmw/src/values/config/file.rs", "let line = format!(")],
    # Only tests have crash points.
    ("shm/src/crash.rs", '"crash point'): [],
    ("tools/client/src/first_messages.rs", '"{}. Give'): [("tools/client/src/first_messages.rs", "const MISSED")],
    ("tools/client/src/tap.rs", '"{topic}: {reason}"'): [("rmw/src/domain/extensions/keys.rs", "let failed")],
}

#: The code of the tools that keep running. They pass many warnings on as values, so each sentence there is a message.
TOOLS = [
    "tools/bridges", "tools/bags/src/record", "tools/bags/src/play", "tools/client/src/lock_step",
    "tools/cli/src/commands/record/output.rs", "tools/cli/src/commands/play/output.rs",
]

#: The files of the tools whose sentences are no warnings: errors, responses, the status, and code for Fast DDS.
WITHOUT_WARNINGS = re.compile(
    r"/(build|error|failure|on_humble|native|rtps)\.rs|core/src/(names|policy|rules?|status|settings/values)\.rs"
    r"|bags/src/\w+/(services|memory)\.rs"
)

#: The code right before a sentence that is an error, information, or the reason within another message.
NO_WARNING = re.compile(
    r"(\b(Err|\w*Error::(?!Outlived)\w+|error|expect|useless|at|link|failed|because|give_up|refuse)\("
    r"|\b(debug|info|eprintln|include|write|writeln)!\(|\b(reason|after_help|ABOUT: &'static str) =)"
    r"(\s|&?\w+,|format(_args)?!\()*$"
)

#: How the other sentences without an entry begin. They are information, or a part of a message that has an entry.
#: A line break stands for the end of a sentence.
NO_ENTRY = (
    # Both bridges.
    "it is not text", "the history before its newest", "the other bridge is stopped", "this bridge cannot record it",
    "the bridge listens only on loopback", "the response exceeds the quota",
    # The DDS bridge.
    "ROS_AUTOMATIC_DISCOVERY_RANGE=", "ROS_DISTRO is not set", "ROS_LOCALHOST_ONLY=1", "with ROS_",
    "an XML profile of Fast DDS", "this computer has no IPv4", "Bulk data can delay", "The bridge does not notice",
    "has asked for some of them", ". The kernel has dropped", "If that is the same node", "a local endpoint is not",
    "…. Messages that Zenoh has not", "and computers that name it",
    # The Zenoh bridge.
    "it was answered before", "the service has left", "without BBR", "this computer does not have that",
    " with the certificate of", "; if it uses TLS", "messages wait for this link",
    "it was lost, or its response was", "the other side refuses it", "its service cannot be reached",
    # The recorder.
    "raise --black-box-size", "enlarge the tmpfs", "this kernel does not report", "the kernel cannot be asked",
    "the previous recorder did not", "the recorder was stopped", " ended, and a node failed", "has no effect in part",
    "its publisher has another version", "… is not installed here", "With --passive, lazy", "Its size limit",
    "not all of it is whole",
    # The player.
    "the QoS override of\n", "that was asked for",
    "--start-offset skips", "playback ends at the first", "the player waits;", "/clock jumps",
    "which is the largest depth", "so that late joiners", "it takes …, and the bag", "it has another version",
    "; rename it with", "…: … has changed since", "shared memory is short", "more were waiting", "in lock-step with",
    "restarted from the beginning", "paused; space", "`shoal sim` controls that",
)

#: The many warnings of this form share one entry.
FAILURE = re.compile(r"cannot .*: …")

# A call that logs, up to its arguments. Those of rcutils begin with the name of the logger.
CALL = re.compile(r'(?:\b(?:warn|info|error|eprintln)!|\blog::warn)\(\s*|\bRCUTILS_LOG_\w+_NAMED\(\s*"\w+",\s*')
STRING = r'"(?:\\.|[^"\\])*"'
TOKEN = re.compile(rf"//[^\n]*|'(?:\\.|[^'\\])'|{STRING}(?:\s*{STRING})*|[][(){{}};]", re.DOTALL)
TEST_MODULE = re.compile(r"^#\[cfg\((?:all\()?test\b.*\nmod \w+ \{\n(?s:.*?)^\}$", re.MULTILINE)
FIRST_CELL = re.compile(r"^\| (`.*?`) \|", re.MULTILINE)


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


def sources(root: Path, places: list[str]) -> Iterator[tuple[str, str]]:
    """The name and the code of each source file in these places, except for tests."""
    for place in places:
        for path in [root / place] if (root / place).is_file() else sorted((root / place).rglob("*.*")):
            file = path.relative_to(root)
            if path.suffix in (".rs", ".cc", ".hpp") and "tests" not in file.with_suffix("").parts:
                yield str(file), code_of(path)


def calls(root: Path) -> Iterator[tuple[str, str]]:
    """The file of each call that logs in a node, and the code from its arguments on."""
    for file, code in sources(root, FOLDERS):
        yield from ((file, code[call.end():]) for call in CALL.finditer(code))


def is_sentence(text: str) -> bool:
    """Whether a string has four words, or fewer and a reason at its end."""
    return " " in text and len(words(text)) >= (1 if text.endswith(": …") else 4)


def sentences(root: Path) -> Iterator[tuple[str, str]]:
    """Each sentence that may be a warning of a tool, with its file."""
    for file, code in sources(root, TOOLS):
        if file.endswith(".rs") and not WITHOUT_WARNINGS.search(file):
            for start in (token.start() for token in TOKEN.finditer(code) if token[0].startswith('"')):
                text = next(strings(code, start))
                if is_sentence(text) and not NO_WARNING.search(code[max(0, start - 120):start]):
                    yield "cannot …: …" if FAILURE.fullmatch(text) else text, file


def logged(root: Path) -> tuple[dict[str, str], list[str]]:
    """Each message of the nodes with its file, and what is wrong with `BUILT_ELSEWHERE`."""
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
    of_tools = dict(sentences(root))
    messages |= {text: file for text, file in of_tools.items() if not f"{text}\n".startswith(NO_ENTRY)}
    for beginning in NO_ENTRY:
        if not any(f"{text}\n".startswith(beginning) for text in of_tools):
            problems.append(f"no sentence of the tools begins with `{beginning}`: correct NO_ENTRY in {__file__}")
    page = (root / PAGE).read_text("utf-8")
    entries = [entry for cell in FIRST_CELL.findall(page) for entry in cell.split("`")[1::2]]
    for text, file in messages.items():
        if not any(entry in text for entry in entries):
            hint = f" (if it is no warning, add it to NO_ENTRY in {__file__})" if text in of_tools else ""
            problems.append(f"{PAGE} needs an entry for this message of {file}: {text}{hint}")
    for entry in entries:
        count = sum(entry in text for text in messages)
        if count != 1 and entry not in messages:
            problems.append(f"{PAGE}: {count} messages have the words `{entry}`; exactly one should")
    for section in page.split("\n## "):
        rows = [cell.split("`")[1] for cell in FIRST_CELL.findall(section)]
        for first, second in zip(rows, rows[1:]):
            if words(first) > words(second):
                problems.append(f"{PAGE}: in alphabetical order, `{second}` comes before `{first}`")
    return problems


if __name__ == "__main__":
    sys.exit("\n".join(check(Path(__file__).resolve().parents[2])) or 0)
