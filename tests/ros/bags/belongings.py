"""What a user keeps in the folder of a bag. No tool may remove or replace any of it."""
from pathlib import Path

#: Names that a tool might take for its own.
NAMES = ["notes.txt", "metadata.yaml.new", "metadata.yaml.orig", "calibration/camera.yaml"]

COMMENT = b"\n# wet road, second run\n"


class Belongings:
    def __init__(self, folder: Path, recordings: list[Path], edits_metadata: bool) -> None:
        """Adds the files. `recordings` are those that the bag has, or is about to get."""
        self.folder = folder
        paths = [folder / name for name in NAMES] + [path.with_name(path.name + ".new") for path in recordings]
        self.files = {path: f"the user's {path.name}".encode() for path in paths}
        for path, data in self.files.items():
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(data)
        self.metadata = None
        if edits_metadata:
            self.metadata = (folder / "metadata.yaml").read_bytes() + COMMENT
            (folder / "metadata.yaml").write_bytes(self.metadata)

    def lost(self) -> list[str]:
        """The names of what is gone or has changed. The edited metadata may have become a backup."""
        names = [path.name for path, data in self.files.items() if not path.exists() or path.read_bytes() != data]
        if self.metadata and all(path.read_bytes() != self.metadata for path in self.folder.glob("metadata.yaml*")):
            names.append("the edited metadata.yaml")
        return names


def versions(folder: Path) -> dict[str, tuple[int, int, int]]:
    """A value for each entry of a folder, which changes if the entry is written or replaced."""
    found = {path.name: path.stat() for path in folder.iterdir()}
    return {name: (stat.st_ino, stat.st_size, stat.st_mtime_ns) for name, stat in found.items()}
