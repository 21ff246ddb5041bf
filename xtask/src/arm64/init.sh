#!/bin/sh
# The first process of the emulated machine. `cargo xtask arm64` appends a call of `run` for each test program.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mkdir -p /proc /sys /dev /tmp /var/tmp
chmod 1777 /tmp /var/tmp
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mkdir /dev/shm
mount -t tmpfs shm /dev/shm
echo root:x:0:0::/:/bin/sh >/etc/passwd
echo "== machine: Linux $(uname -r) on $(uname -m), pages of $(getconf PAGESIZE) bytes"

# run NAME FOLDER PROGRAM ARGUMENTS...
run() {
    name=$1
    cd "$2" || return
    shift 2
    read -r start _ </proc/uptime
    echo "== begin $name"
    "$@" </dev/null
    status=$?
    read -r end _ </proc/uptime
    printf '\n== end %s %s %s\n' "$status" "$start" "$end"
}

power_off() {
    # stty waits until the console has sent its output.
    stty sane
    echo o >/proc/sysrq-trigger
    sleep 60
}
