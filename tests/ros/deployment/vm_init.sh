#!/bin/busybox sh
# The first process of the virtual machine. It starts systemd on a copy-on-write view of the host's root, in which none
# of the host's services is enabled. /files is copied into that root.
set -e
/bin/busybox --install -s /bin
mkdir -p /proc /host /changes /root
mount -t proc proc /proc
for module in /modules/*; do
    insmod "$module"
done
mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=512000 host /host
mount -t tmpfs -o mode=755 tmpfs /changes
mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work overlay /root
for empty in etc/systemd/system etc/tmpfiles.d var/log; do
    mount -t tmpfs -o mode=755 tmpfs "/root/$empty"
done
rm -f /root/etc/fstab /root/.dockerenv
cp -r /files/* /root
umount /proc
exec switch_root /root /usr/lib/systemd/systemd
