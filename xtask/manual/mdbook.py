"""Installs mdBook below the folder that the argument names."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

VERSION = "0.5.2"


def ensure(home: Path) -> Path:
    """The path of mdBook. It comes from conda-forge if the machine has micromamba, and is compiled otherwise."""
    prefix = home / f"mdbook-{VERSION}"
    # Written last, so that an interrupted installation starts over.
    stamp = prefix / "installed"
    if not stamp.exists():
        shutil.rmtree(prefix, ignore_errors=True)
        home.mkdir(parents=True, exist_ok=True)
        if shutil.which("micromamba"):
            command = ["micromamba", "create", "--yes", "--channel=conda-forge", f"mdbook={VERSION}", "--prefix"]
        else:
            cargo = os.environ.get("CARGO", "cargo")
            features = ["--no-default-features", "--features=search"]
            command = [cargo, "install", "--locked", "--debug", *features, f"mdbook@{VERSION}", "--root"]
        subprocess.run([*command, str(prefix), "--quiet"], check=True)
        stamp.touch()
    return prefix / "bin/mdbook"


if __name__ == "__main__":
    ensure(Path(sys.argv[1]).resolve())
