#!/bin/sh
# Installs Debian packages into a clean root, and runs a command there. Needs root.
#
# usage: clean_root.sh CHECKOUT FOLDER COMMAND [ROS PLACE]
#
# The root is this machine's, with an overlay that takes all changes. FOLDER, which has the packages, is its
# /tmp/packages. The checkout is not there. Exit status 77 says that this machine allows no such mounts.
# The folder ROS appears at PLACE, with an overlay too.
set -eu
checkout=$1 folder=$2 command=$3
base=$folder/overlay
mkdir -p "$base"

if [ -z "${IN_NAMESPACE:-}" ]; then
    unshare --mount mount -t tmpfs tmpfs "$base" || exit 77
    IN_NAMESPACE=yes exec unshare --mount sh "$0" "$@"
fi
mount -t tmpfs tmpfs "$base"
mkdir "$base/changes" "$base/work" "$base/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$base/changes,workdir=$base/work" "$base/root" || exit 77
cd "$base/root"
for shared in dev proc sys; do
    mount --rbind "/$shared" "$shared"
done
mount -t tmpfs tmpfs tmp
mkdir tmp/packages
mount --bind "$folder" tmp/packages
if [ $# = 5 ]; then
    mkdir -p "$base/ros-changes" "$base/ros-work" ".$5"
    mount -t overlay overlay -o "lowerdir=$4,upperdir=$base/ros-changes,workdir=$base/ros-work" ".$5" || exit 77
fi
mkdir -p ".$checkout"
mount -t tmpfs tmpfs ".$checkout"
exec chroot . sh -c "cd /tmp/packages && apt-get -q install -y ./*.deb && { $command; }"
