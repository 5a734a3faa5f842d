#!/bin/sh
# Turns the new namespaces that it runs in into a container with a read-only root, and replaces itself with the container's program:
#
#   container.sh ROOT HOSTNAME [ro|rw SOURCE TARGET]... -- PROGRAM...
set -eu
root=$1
hostname "$2"
shift 2
mount -t tmpfs -o mode=755 container "$root"
for name in bin sbin lib lib64; do ln -s "usr/$name" "$root/$name"; done
mkdir "$root/proc" "$root/dev"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
while [ "$1" != -- ]; do
  mkdir -p "$(dirname "$root$3")"
  if [ -d "$2" ]; then mkdir -p "$root$3"; else touch "$root$3"; fi
  mount --bind -o "$1" "$2" "$root$3"
  shift 3
done
shift
mount -o remount,ro "$root"
exec chroot "$root" "$@"
