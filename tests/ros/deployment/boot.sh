#!/bin/sh
# Boots systemd as PID 1 of new namespaces, on a copy-on-write view of this machine's root. Only what it writes to
# a mount with `rw` reaches this machine, and none of this machine's services starts.
#   boot.sh FOLDER [HOST_PATH PATH_INSIDE ro|rw]...
# FOLDER/files is copied into the new root. Each HOST_PATH is mounted, where every user can reach it.
set -eu
folder=$1
shift
mount -t tmpfs -o mode=755 tmpfs "$folder/layers"
cd "$folder/layers"
mkdir upper work root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root
cd root

for empty in dev run tmp var/log etc/systemd/system etc/tmpfiles.d usr/lib/tmpfiles.d usr/lib/systemd/system-generators \
    usr/lib/systemd/system/*.target.wants; do
    mount -t tmpfs -o mode=755 tmpfs "$empty"
done
chmod 1777 tmp
mkdir dev/shm dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o mode=1777,size=256m tmpfs dev/shm
for device in null zero full random urandom tty; do
    cp -a "/dev/$device" dev/
done
mount -t proc proc proc
mount -o bind,ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
rm -f etc/fstab etc/machine-id .dockerenv
tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
cp -r "$folder/files/." .
while [ $# -gt 0 ]; do
    mkdir -p "$(dirname ".$2")"
    if [ -d "$1" ]; then mkdir -p ".$2"; else touch ".$2"; fi
    mount -o "bind,$3" "$1" ".$2"
    above=$(dirname "$2")
    while [ "$above" != / ]; do
        [ "$(stat -c %A ".$above" | cut -c 10)" != - ] || chmod o+x ".$above"
        above=$(dirname "$above")
    done
    shift 3
done

mkdir old
pivot_root . old
umount --lazy /old
exec env -i container=other setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio,-sys_boot,-wake_alarm,-syslog \
    /usr/lib/systemd/systemd --unit=robot.target
