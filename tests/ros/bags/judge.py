"""Each message of a bag is equal to the original or is counted, and the work follows what was asked for."""
import collections
import os
import random
import shutil
from pathlib import Path

from rosbags.rosbag2 import ReaderError

from . import files
from .belongings import Belongings, versions
from .files import Files, Found
from .plan import BEGIN, LENGTH, REWRITES, SECOND, Message, Plan, Topic, played_from
from .running import Ended, Playback, play_and_record, run

#: `shoal` may read and write this multiple of its job.
MULTIPLE = 3

#: What is part of each job: for the start of the process, for each file, and for the records around each message.
BYTES_TO_START = 32 << 10
BYTES_PER_FILE = 8 << 10
BYTES_PER_MESSAGE = 100

SQLITE_PAGE = 4096
SQLITE_INDEX_ENTRY = 16

#: So many bytes fit into shared memory at once, so a recorder loses none of them unless they expire.
FITTING = 8 << 20

#: How much faster than recorded a generated bag is played.
RATE = 40

#: The exit statuses with which a command reports damage. A panic has another one.
FAILURES = (1, 2)


def bytes_of(messages: list[Message]) -> int:
    return sum(message.size + BYTES_PER_MESSAGE for message in messages)


def last_time(bag: Files) -> int:
    return max(message.time for messages in bag.values() for message in messages)


def bytes_to_play(bag: Files, start: int) -> int:
    """The job of a player: the indexes, and the chunks or rows of the messages that it has to look at.

    These are the played ones, and the one that shows whether latched messages were replaced."""
    def widened(topic: Topic) -> Topic:
        return topic._replace(history=topic.history and topic.history + 1)

    def needed(messages: list[Message]) -> list[Message]:
        return played_from(start, [message._replace(topic=widened(message.topic)) for message in messages])

    of_bag = needed([message for messages in bag.values() for message in messages])
    job = 0
    for path, messages in bag.items():
        if path.suffix == ".mcap":
            chunks = files.chunks(path)
            skipped = [chunk for chunk in chunks if not any(files.has_time_of(chunk, message) for message in of_bag)]
            # In the MCAP specification, the checksum of the data section covers all chunks of a file at once.
            if len(skipped) < len(chunks) and not files.has_checksum(path, chunks[0]):
                job += path.stat().st_size
            job += path.stat().st_size - sum(chunk.chunk_length + chunk.message_index_length for chunk in skipped)
            continue
        # In SQLite's file format, the schema, the topics, the messages and their index each take at least one page.
        job += 4 * SQLITE_PAGE - BYTES_PER_FILE
        # rosbag2_storage_sqlite3 indexes only the time, so each file is searched for its own newest latched messages.
        job += bytes_of(needed(messages)) + SQLITE_INDEX_ENTRY * len(messages)
        if any(message.topic.history for message in of_bag):
            job += sum(min(message.size + BYTES_PER_MESSAGE, SQLITE_PAGE) for message in messages)
    return job


def bytes_to_count(bag: Files) -> int:
    """The job of `shoal info`: the summaries of MCAP files, or the indexes of SQLite."""
    return sum(200 * len(files.chunks(path)) if path.suffix == ".mcap" else SQLITE_INDEX_ENTRY * len(bag[path])
               for path in bag)


def multiple_of(spent: int, job: int, file_count: int) -> float:
    return spent / (job + BYTES_TO_START + BYTES_PER_FILE * file_count)


class Judge:
    """The verdict on one bag."""

    def __init__(self, folder: Path, plan: Plan, draw: random.Random) -> None:
        self.folder = folder
        self.plan = plan
        self.draw = draw
        self.bag = folder / "drive"
        self.originals = {files.contents(message): message for message in plan.messages}
        self.wrong: list[str] = []
        self.belongings: list[Belongings] = []
        #: The largest multiple of its job that each command has taken.
        self.multiples: dict[str, float] = {}

    def check(self, holds: object, otherwise: str) -> None:
        if not holds:
            self.wrong.append(otherwise)

    def check_work(self, command: str, spent: int, job: int, file_count: int) -> None:
        multiple = multiple_of(spent, job, file_count)
        self.multiples[command] = max(multiple, self.multiples.get(command, 0))
        self.check(multiple <= MULTIPLE, f"{command} takes {spent} bytes, {multiple:.1f} times its job")

    def original_of(self, found: Found) -> Message | None:
        original = self.originals.get(found.data)
        return original if original and original.topic.name == found.topic else None

    def add_belongings(self, folder: Path, recordings: list[Path]) -> None:
        if self.plan.has_belongings:
            self.belongings.append(Belongings(folder, recordings, (folder / "metadata.yaml").exists()))

    def judge(self) -> None:
        bag = files.write(self.bag, self.plan)
        self.add_belongings(self.bag, list(bag))
        special = {"": self.judge_whole, "fewer messages": self.judge_fewer_messages,
                   "attachment": self.judge_attachment, "only zeros": self.judge_only_zeros,
                   "all missing": self.judge_all_missing, "running writer": self.judge_running_writer,
                   **dict.fromkeys(REWRITES, self.judge_rewritten)}
        special.get(self.plan.damage, self.judge_damaged)(bag)
        for belongings in self.belongings:
            self.check(not belongings.lost(), f"{belongings.folder.name} has lost {belongings.lost()}")

    def judge_whole(self, bag: Files) -> None:
        before = versions(self.bag)
        self.judge_info(bag)
        lacks_checksums = self.plan.storage == "sqlite3" or not self.plan.has_chunk_checksums
        is_admitted = "no checksums" in run("validate", next(iter(bag))).text
        self.check(is_admitted == lacks_checksums, "validate is wrong about what it has checked")
        start = BEGIN + self.draw.choice([0, 0, self.draw.randrange(LENGTH * 9 // 10), LENGTH * 9 // 10])
        recorded = self.judge_playback(bag, start, RATE, self.plan.recorder, self.plan.options)
        times = [message.time for messages in recorded.values() for message in messages]
        # As in rosbag2, a paused recorder drops messages. So a split may lack a latched one that was replaced then.
        if times and self.plan.recorder != "pauses":
            self.judge_playback(recorded, self.draw.choice(times[len(times) // 2:]), 4, "early", [])
        if self.plan.has_metadata:
            self.repair()
        self.check(versions(self.bag) == before, "a tool has changed a whole bag")

    def judge_running_writer(self, bag: Files) -> None:
        """Like rosbag2's recorder, the writer of the last file holds no lock."""
        path = list(bag)[-1]
        data = path.read_bytes()
        # A database is whole after each transaction.
        written = len(data) if path.suffix == ".db3" else self.draw.randrange(100, len(data))
        os.truncate(path, written)
        with path.open("ab") as writer:
            before = versions(self.bag)
            for command, status in ("validate", 1), ("repair", 2):
                said = run(command, self.draw.choice([self.bag, path]))
                self.check(said.status == status and "still being written" in said.text,
                           f"{command} overlooks the writer: {said.text[-500:]}")
            self.check(versions(self.bag) == before, "a tool has changed a bag that is being written")
            writer.write(data[written:])
        self.check(path.read_bytes() == data, "the later bytes of the writer are not in its file")
        self.check(run("validate", self.bag).status == 0, "validate fails after the writer has ended")

    def judge_late_start(self) -> None:
        """Plays only the last message of loose files, or of a recording of a bag with metadata."""
        bag = files.write(self.bag, self.plan)
        if self.plan.has_metadata:
            bag = self.record_in_small_chunks(bag)
        self.judge_playback(bag, last_time(bag), RATE, "early", [])

    def record_in_small_chunks(self, bag: Files) -> Files:
        """Records until the last message is a small job. A delayed recorder writes its whole backlog as one chunk."""
        while True:
            recorded = self.judge_playback(bag, BEGIN, 10, "early", self.plan.options)
            job = bytes_to_play(recorded, last_time(recorded))
            if 2 * MULTIPLE * job < bytes_of(self.plan.messages):
                return recorded
            shutil.rmtree(next(iter(recorded)).parent)

    def judge_info(self, bag: Files) -> None:
        info = run("info", "--json", self.bag)
        counts = {topic["name"]: topic["messages"] for topic in info.answer.get("topics", [])}
        right = collections.Counter(message.topic.name for message in self.plan.messages)
        self.check(info.status == 0 and counts == right, f"info does not count {right}: {info.text}")
        if self.plan.has_metadata or self.plan.storage != "sqlite3":
            self.check_work("info", info.bytes_read, bytes_to_count(bag), len(bag))

    def judge_playback(self, bag: Files, start: int, rate: int, behaviour: str, options: list[str]) -> Files:
        """Plays a bag from a log time on, and returns the recording."""
        source = next(iter(bag)).parent
        output = source.with_name(source.name + "-again")
        messages = [message for messages in bag.values() for message in messages]
        seconds, nanoseconds = divmod(start - min(message.time for message in messages), SECOND)
        play: list[object] = [source, f"--rate={rate}", f"--start-offset={seconds}.{nanoseconds:09}"]
        playback = play_and_record(play, ["-o", output, *options], behaviour, self.draw,
                                   lambda: self.add_belongings(output, [output / f"{output.name}_1.mcap"]))
        played = played_from(start, messages)
        is_played = playback.player.status == 0 and playback.player.answer["messages"] == len(played)
        self.check(is_played, f"{source.name} from {start} on has {len(played)} messages: {playback.player.text}")
        self.check_work("play", playback.player.bytes_read, bytes_to_play(bag, start), len(bag))
        recorded, published = self.read_recording(output, playback.recorder)
        owed = played
        if playback.absence:
            due = {message.number: playback.began + max(message.time - start, 0) // rate for message in played}
            owed = owed_around(playback.absence, played, published, due)
        self.check_losses(playback, played, owed, published)
        return recorded

    def read_recording(self, bag: Path, recorder: Ended) -> tuple[Files, dict[int, int]]:
        """Also returns the publish time of each message, by its number."""
        status = 1 if recorder.answer.get("dropped") else 0
        self.check(recorder.status == status, f"the recorder's status is {recorder.status}: {recorder.text}")
        self.check(run("validate", bag).status == status, f"the status of validate is not {status} for {bag.name}")
        recorded: Files = {}
        published = {}
        newest: dict[str, int] = {}
        job = 0
        for path in sorted(bag.glob("*.mcap"), key=lambda path: (len(path.name), path.name)):
            recorded[path] = []
            messages, repeated = files.read(path)
            job += sum(len(found.data) + BYTES_PER_MESSAGE for found in messages)
            for position, found in enumerate(messages):
                original = self.original_of(found)
                self.check(original, f"{path.name} has an altered message of {found.topic}")
                if not original or position < repeated:
                    continue
                self.check(original.number > newest.get(found.topic, -1), f"{original} is out of order")
                newest[found.topic] = original.number
                published[original.number] = found.publish_time
                recorded[path].append(original._replace(time=found.log_time))
        self.check_work("record", recorder.bytes_written, job, len(recorded))
        return recorded, published

    def check_losses(self, playback: Playback, played: list[Message], owed: list[Message], got: dict[int, int]) -> None:
        surplus = got.keys() - {message.number for message in played}
        self.check(not surplus, f"these messages should not have been played: {surplus}")
        for topic in {message.topic for message in played}:
            least, most = (sum(message.topic == topic and message.number not in got for message in messages)
                           for messages in (owed, played))
            counted = playback.recorder.answer["dropped"].get(topic.name, 0)
            self.check(least <= counted <= most, f"{topic.name} lacks {least} to {most} messages; {counted} count")
            is_needless = counted and not topic.lifespan and bytes_of(played) <= FITTING
            self.check(not is_needless, f"{topic.name} has lost {counted} messages, although all fit into memory")

    def judge_damaged(self, bag: Files) -> None:
        path = self.draw.choice(list(bag))
        chunks = files.chunks(path) if path.suffix == ".mcap" else []
        changed = files.damage(path, self.plan.damage, self.draw)
        elsewhere = [message for other in bag if other != path for message in bag[other]]
        validated = run("validate", self.bag)
        self.check(validated.status in FAILURES, f"validate passes the bytes {changed} of {path.name}")
        if self.plan.has_chunk_checksums or self.plan.damage in ("cut", "missing", "bit"):
            self.judge_damaged_playback(elsewhere, validated)
        if self.plan.damage == "cut":
            self.judge_cut(path, "short copy" in validated.text, is_last=path == list(bag)[-1])
        if chunks:
            hit = [chunk for chunk in chunks if chunk.chunk_start_offset < changed.stop
                   and changed.start < chunk.chunk_start_offset + chunk.chunk_length]
            spared = [message for message in bag[path] if not any(files.has_time_of(chunk, message) for chunk in hit)]
            self.judge_repair(path, bag[path], spared)

    def judge_damaged_playback(self, owed: list[Message], validated: Ended) -> None:
        output = self.folder / "played"
        playback = play_and_record([self.bag, f"--rate={RATE}"], ["-o", output], "early", self.draw)
        _, published = self.read_recording(output, playback.recorder)
        self.check_losses(playback, self.plan.messages, owed, published)
        is_whole = playback.player.answer.get("messages") == len(self.plan.messages)
        has_failed = playback.player.status in FAILURES
        self.check(is_whole or has_failed, f"the player passes the damage: {playback.player.text}")
        if self.plan.damage == "cut" and self.plan.has_metadata and not is_whole:
            # With status 2, SQLite cannot open the file.
            is_unreadable = self.plan.storage == "sqlite3" and validated.status == 2
            for said in (run("info", "--json", self.bag), validated, playback.player):
                self.check("short copy" in said.text or is_unreadable, f"a short copy is not called that: {said.text}")
            if self.plan.storage != "sqlite3":
                self.check_short_copy(self.bag, ["tail --timeout=60"])
            if not is_unreadable:
                self.check_short_copy(self.bag, [f"diff {self.bag}"])

    def judge_cut(self, path: Path, is_reported: bool, is_last: bool) -> None:
        """`is_reported`: `shoal validate` of the bag has found a short copy."""
        if path.suffix == ".mcap" and not is_last:
            self.check(is_reported, f"{path.name} is no short copy, although closed files follow")
        if is_reported:
            self.check_short_copy(path, ["validate", "info"])

    def check_short_copy(self, path: Path, commands: list[str]) -> None:
        for command in commands:
            said = run(*command.split(), path)
            self.check(said.status in FAILURES and "short copy" in said.text,
                       f"{command} does not call {path.name} a short copy: {said.text[-500:]}")

    def judge_fewer_messages(self, bag: Files) -> None:
        """The file is intact, as a database is that was copied without its write-ahead log."""
        path = self.draw.choice(list(bag))
        files.write_file(path, self.plan, bag[path][:self.draw.choice([0, len(bag[path]) // 2, -1])])
        self.check_short_copy(self.bag, ["validate", "info"])
        for said in run("play", "--rate=1000", self.bag), run("tail", self.bag):
            self.check("short copy" in said.text, f"a reader passes the missing messages: {said.text[-500:]}")
        if len(bag) == 1:
            self.check_short_copy(path, ["validate", "info"])
        self.check("short copy" in run("repair", self.bag).text, "the repair passes the missing messages")
        self.check_short_copy(self.bag, ["validate"])

    def judge_attachment(self, bag: Files) -> None:
        path = self.draw.choice(list(bag))
        self.check(run("validate", path).status == 0, "validate fails for an intact attachment")
        path.write_bytes(path.read_bytes().replace(files.ATTACHMENT, files.ATTACHMENT.replace(b"5", b"9", 1)))
        self.check(run("validate", path).status == 1, "validate passes an altered attachment")
        self.judge_repair(path, bag[path], bag[path])
        self.check(not files.attachments(path), "the repair keeps an altered attachment")

    def judge_only_zeros(self, bag: Files) -> None:
        """A power cut has left the size of the last file, but none of its bytes."""
        *closed, last = bag
        last.write_bytes(bytes(last.stat().st_size))
        self.check("`shoal repair`" in run("validate", self.bag).text, "validate has no advice on a file of zeros")
        self.repair()
        self.check_stock_reader([files.contents(message) for path in closed for message in bag[path]])

    def judge_all_missing(self, bag: Files) -> None:
        for path in bag:
            path.unlink()
        for command in "info", "play", "tail", "validate", "repair":
            said = run(command, self.bag)
            self.check(said.status == 2 and next(iter(bag)).name in said.text, f"{command} names no file: {said.text}")

    def judge_rewritten(self, bag: Files) -> None:
        validated = run("validate", self.bag)
        self.check(validated.status == 0 and "`shoal repair`" in validated.text, f"no advice: {validated.text[-500:]}")
        self.repair()
        self.check_stock_reader([files.contents(message) for message in self.plan.messages])
        self.check("`shoal repair`" not in run("validate", self.bag).text, "the bag needs another repair")
        self.judge_info(bag)

    def repair(self) -> Ended:
        repaired = run("repair", self.bag)
        self.check(repaired.status == 0, f"the repair fails: {repaired.text}")
        return repaired

    def check_stock_reader(self, expected: list[bytes]) -> None:
        try:
            found = files.read_bag(self.bag)
        except ReaderError as error:
            self.wrong.append(f"rosbags refuses the repaired bag: {error}")
        else:
            self.check(sorted(found) == sorted(expected), f"rosbags reads {len(found)} of {len(expected)} messages")

    def judge_repair(self, path: Path, messages: list[Message], spared: list[Message]) -> None:
        is_short_copy = "short copy" in run("validate", path).text
        checked = len(messages) if self.plan.has_chunk_checksums else 0
        if self.plan.damage == "cut":
            checked = files.count_with_checksum(path)
        repaired = self.repair()
        if "no metadata.yaml is written" not in repaired.text:
            self.check_stock_reader([found.data for file in self.bag.glob("*.mcap") for found in files.read(file)[0]])
        if path.exists():
            self.check(files.count_with_checksum(path) <= checked, "the repair gives unchecked messages a checksum")
        kept = [self.original_of(found) for found in files.read(path)[0]] if path.exists() else []
        self.check(set(spared) <= set(kept), f"the repair loses {len(set(spared) - set(kept))} undamaged messages")
        if kept == messages:
            return
        if self.plan.has_metadata:
            info = run("info", self.bag)
            self.check("is incomplete" in info.text, "the repaired bag passes as complete")
            for said in repaired, info:
                self.check("also copy or delete metadata.yaml" in said.text, f"no advice on copying again: {said.text}")
        if None in kept:
            self.check(not self.plan.has_chunk_checksums, "the repair keeps messages whose checksum is wrong")
        if None in kept or is_short_copy or self.plan.damage in ("zeros", "bit"):
            alone = path.rename(self.folder / "alone.mcap")
            self.check("is incomplete" in run("info", alone).text, "the repaired file passes as complete")
            self.check(run("validate", alone).status == 1, "validate passes a marked file")


def owed_around(absence: tuple[int, int], played: list[Message], published: dict[int, int],
                due: dict[int, int]) -> list[Message]:
    """The messages that a recorder has to get or count although it was absent.

    The player publishes in the order of the numbers, and no message before it is due."""
    before = [number for number, time in published.items() if time < absence[0]]
    after = [number for number, time in (due | published).items() if time > absence[1]]
    last, first = max(before, default=-1), min(after, default=None)
    owed = [message for message in played if message.number < last or (first is not None and message.number >= first)]
    if first is not None:
        latched = (message for message in played if message.topic.history and not message.topic.lifespan)
        owed += {message.topic: message for message in latched}.values()
    return list(set(owed))
