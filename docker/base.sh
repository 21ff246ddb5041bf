#!/usr/bin/env bash
# Makes a base image from Debian or Ubuntu packages, for machines that cannot reach a container registry:
#   docker/base.sh IMAGE [ARCHIVE]
#   docker/base.sh --archive-only ARCHIVE
# The packages come from the same server as those of this machine. The file system is stored as ARCHIVE (default:
# IMAGE.tar). If the archive exists already, it is used again. Needs root, for debootstrap.
set -euo pipefail
image=${1:?usage: docker/base.sh IMAGE [ARCHIVE]}
archive=${2:-$image.tar}

if [ ! -e "$archive" ]; then
    command -v debootstrap >/dev/null || {
        apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends debootstrap
    }
    . /etc/os-release
    mirror=$(apt-get indextargets --format '$(REPO_URI)' "Origin: ${ID^}" "Codename: $VERSION_CODENAME" 'Component: main' | head -n 1)
    root=$(mktemp -d)
    trap 'rm -rf --one-file-system "$root" "$archive.$$"' EXIT
    debootstrap --variant=minbase "$VERSION_CODENAME" "$root" "${mirror:?apt-get update has not been run, or this is neither Debian nor Ubuntu}"
    rm -rf "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/* "$root"/usr/share/{doc,man,locale}/*
    tar --create --one-file-system --directory "$root" --file "$archive.$$" .
    mv "$archive.$$" "$archive"
fi
[ "$image" = --archive-only ] || docker import "$archive" "$image"
