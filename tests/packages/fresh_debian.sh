#!/usr/bin/env bash
# Installs a minimal Debian, and copies this machine's Rust and this work tree without .git into it. Then it installs
# what packaging/check asks for, and runs the README's `cargo xtask` commands as written. The last line has their times.
# Needs root, debootstrap, a Rust from rustup, and a debian-archive-keyring that has the keys of that release.
#
# usage: fresh_debian.sh bookworm|trixie user|root FOLDER
#
# The system stays in FOLDER until the next run, with the logs in rmw_shoal/target of the user's home.
set -euo pipefail
suite=${1:?the codename of Debian} user=${2:?user or root}
root=$(realpath -m "${3:?a folder}")/$suite-$user
tree=$(cd "$(dirname "$0")/../.." && pwd)

# All mounts and processes end with these namespaces.
if [ $$ != 1 ]; then
    namespaces=(unshare --mount --pid --kill-child --mount-proc)
    if ! "${namespaces[@]}" true || ! command -v debootstrap >/dev/null; then
        echo "it needs root with CAP_SYS_ADMIN, and debootstrap"
        exit 77
    fi
    exec "${namespaces[@]}" "$0" "$@"
fi

rm -rf --one-file-system "$root"
mkdir -p "$root"
debootstrap --variant=minbase --include=ca-certificates "$suite" "$root"
echo "deb http://deb.debian.org/debian-security $suite-security main" >>"$root/etc/apt/sources.list"
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >"$root/etc/apt/apt.conf.d/minimal"
echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/quick"
# The new system reaches the package servers in the same way as this machine.
for file in /etc/hosts /etc/pip.conf /etc/ssl/certs/ca-certificates.crt; do
    if [ -f $file ]; then cp $file "$root$file"; fi
done
mapfile -t inherited < <(env | grep -iE '^((https?|no)_proxy|PIP_INDEX_URL|SHOAL_TEST_SLOWDOWN)=')
cp --recursive "$(rustc --print sysroot)"/{bin,lib} "$root/usr/local"
mkdir "$root/rmw_shoal"
tar --create --directory "$tree" --exclude=./{.git,.venv,target,build,install,log} --exclude-caches-all . |
    tar --extract --directory "$root/rmw_shoal"

# After a mere chroot, the kernel would refuse user namespaces.
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs tmpfs "$root/dev/shm"
cd "$root"
pivot_root . mnt
hash -r
umount --lazy /mnt

home=/root
if [ "$user" != root ]; then
    home=/home/$user
    useradd --create-home "$user"
fi
mv /rmw_shoal "$home"
chown -R "$user:" "$home"
cd "$home/rmw_shoal"
# The default of a login.
ulimit -S -n 1024

run_as() {
    setpriv --reuid="$1" --regid="$1" --init-groups --reset-env env "${inherited[@]}" bash -ec "$2" </dev/null
}

if ! advice=$(run_as "$user" packaging/check 2>&1); then
    echo "$advice"
    run_as root "export DEBIAN_FRONTEND=noninteractive; $(sed '1,/^Run this/d; s/sudo //g' <<<"$advice")"
    run_as "$user" packaging/check
fi

mapfile -t commands < <(grep '^cargo xtask ' README.md)
summary="$(cargo --version | cut -d' ' -f1,2), $(python3 --version)"
TIMEFORMAT='%0R s (CPU: %0U s + %0S s)'
for command in "${commands[@]}"; do
    { time run_as "$user" "$command" 2>&1 | tee -a /output; } 2>/time
    summary+="; ${command%%  *}: $(</time)"
done
if grep '^warning' /output; then
    echo "the build has warnings"
    exit 1
fi
echo "$summary; $(tail -n 1 /output)"
