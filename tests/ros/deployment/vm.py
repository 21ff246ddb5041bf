"""Boots a kernel of Debian with systemd under QEMU, logs an ordinary user in, and runs a script in that session.

    python -m deployment.vm PACKAGES SCRIPT FOLDER...

PACKAGES has the unpacked kernel and a static BusyBox. The machine has no network, and reads the files of this machine
without changing them. Its user can reach each FOLDER. Its console is the standard output."""
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from .machine import HERE

#: What the first process needs to mount the root.
MODULES = ["virtio_pci", "9pnet_virtio", "9p", "overlay"]

#: Ubuntu's settings where they are stricter than Debian's, and what makes the emulation faster.
KERNEL_OPTIONS = "console=ttyS0 quiet panic=-1 sysctl.kernel.yama.ptrace_scope=1 mitigations=off systemd.show_status=0"

LOGIN = """[Unit]
After=systemd-logind.service systemd-user-sessions.service
[Service]
TimeoutStartSec=infinity
ExecStartPre=/bin/sh /usr/local/bin/set-up
ExecStart=/bin/login -f user
ExecStopPost=/bin/systemctl poweroff --force --force
StandardInput=tty-force
TTYPath=/dev/ttyS0
"""

TARGET = "[Unit]\nRequires=multi-user.target\nWants=login.service\n"


def in_order(folder: Path, names: list[str]) -> list[Path]:
    """The files of these kernel modules, each after those that it depends on."""
    files = {file.name.removesuffix(".ko").replace("-", "_"): file for file in folder.rglob("*.ko")}
    ordered: list[Path] = []

    def add(name: str) -> None:
        file = files[name.replace("-", "_")]
        for needed in re.findall(rb"\0depends=([^\0]*)", file.read_bytes())[0].decode().split(","):
            if needed:
                add(needed)
        if file not in ordered:
            ordered.append(file)

    for name in names:
        add(name)
    return ordered


def files(script: str, folders: list[str]) -> dict[str, str]:
    above = sorted({str(parent) for folder in folders for parent in Path(folder).parents})
    set_up = f"""useradd --create-home --shell /bin/bash user
echo 'exec bash /usr/local/bin/session' > /home/user/.bash_profile
chmod o+x {shlex.join(above)}
"""
    return {
        "etc/systemd/system/login.service": LOGIN,
        "etc/systemd/system/default.target": TARGET,
        # The clone may be in /tmp, which systemd would empty or hide.
        "etc/tmpfiles.d/tmp.conf": "",
        "etc/systemd/system/tmp.mount": "",
        "usr/local/bin/set-up": set_up,
        "usr/local/bin/session": script,
    }


def pack(packages: Path, texts: dict[str, str], work: Path) -> Path:
    """Writes the initial RAM disk."""
    root, initrd = work / "root", work / "initrd"
    for folder in ("bin", "modules"):
        (root / folder).mkdir(parents=True)
    busybox = shutil.copy(packages / "bin/busybox", root / "bin")
    shutil.copyfile(HERE / "vm_init.sh", root / "init")
    (root / "init").chmod(0o755)
    for number, module in enumerate(in_order(packages / "lib/modules", MODULES)):
        shutil.copy(module, root / f"modules/{number:02}-{module.name}")
    for name, text in texts.items():
        (root / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        (root / "files" / name).write_text(text)
    names = "\n".join(str(path.relative_to(root)) for path in sorted(root.rglob("*")))
    initrd.write_bytes(subprocess.check_output([busybox, "cpio", "-o", "-H", "newc"], cwd=root, input=names.encode()))
    return initrd


def main(packages: Path, script: Path, folders: list[str]) -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    os.umask(0o022)
    with tempfile.TemporaryDirectory() as work:
        initrd = pack(packages, files(script.read_text(), [sys.base_prefix, *folders]), Path(work))
        return subprocess.call([
            "qemu-system-x86_64", "-accel", "kvm", "-accel", "tcg", "-cpu", "max", "-smp", "2", "-m", "4G",
            "-nic", "none", "-no-reboot", "-display", "none", "-monitor", "none", "-serial", "stdio",
            "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap",
            "-kernel", str(max(packages.glob("boot/vmlinuz-*"))), "-initrd", str(initrd), "-append", KERNEL_OPTIONS,
        ])


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:]))
