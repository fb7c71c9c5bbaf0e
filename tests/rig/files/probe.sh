#!/usr/bin/env bash
# Fails where nodes cannot run. Argument: a folder to mount on. Runs in namespaces of its own.
set -euo pipefail

ip link add bridge0 type bridge
ip link add one type veth peer name other
mount -t tmpfs probe "$1"
cd "$1"
mkdir lower upper work
mount -t overlay probe -o lowerdir=lower,upperdir=upper,workdir=work lower
mknod null c 1 3
[ -w /sys/fs/cgroup/memory ] || { [ -w /sys/fs/cgroup ] && grep -qsw memory /sys/fs/cgroup/cgroup.subtree_control; } ||
    { echo "no control group with memory can be made"; exit 1; }
