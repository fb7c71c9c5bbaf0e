#!/usr/bin/env bash
# Starts systemd as process 1 of a node. Arguments: its name, which is also that of its network namespace, and
# its root.
set -euo pipefail
name=$1 root=$2

if [ $$ != 1 ]; then
    # Groups below our own: the node keeps our limits, and sees no others.
    while IFS=: read -r _ controllers own; do
        controllers=${controllers#name=}
        parent=/sys/fs/cgroup/${controllers:-unified}$own
        # Version 2 hands down no controllers from a group with processes.
        [ ! -e /sys/fs/cgroup/cgroup.procs ] || parent=/sys/fs/cgroup
        [ -d "$parent" ] || continue
        group=$parent/$ETCDTUI_RIG_GROUP-$name
        mkdir -p "$group"
        if [ "$controllers" = cpuset ]; then
            for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$group/$file"; done
        fi
        echo $$ >"$group/cgroup.procs"
    done </proc/self/cgroup
    exec nsenter --net="/run/netns/$name" unshare --mount --pid --uts --ipc --cgroup --fork --kill-child "$0" "$@"
fi

hostname "$name"
cd "$root"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 run run
findmnt -rnR -o TARGET,FSTYPE,FS-OPTIONS /sys/fs/cgroup | while read -r target type options; do
    mkdir -p ".$target"
    mount -t "$type" -o "$options,rw" "$type" ".$target"
done

# Privileged pods get every device of their node, so it has none of the machine's disks.
mount -t tmpfs -o mode=755 dev dev
for device in null:1:3 zero:1:5 full:1:7 random:1:8 urandom:1:9 tty:5:0 kmsg:1:3 console:1:3; do
    IFS=: read -r file major minor <<<"$device"
    mknod -m 666 "dev/$file" c "$major" "$minor"
done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# The machine's settings are read-only. Those that the kubelet insists on are plain files.
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "proc/sys/${setting%=*}"
done

# The machine's boot ID would hide that the node has rebooted.
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id

pivot_root . mnt
cd /
hash -r
umount -l /mnt
mount --make-rshared /
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog,-audit_control \
    env -i container=rig /lib/systemd/systemd --unit=rig.target
