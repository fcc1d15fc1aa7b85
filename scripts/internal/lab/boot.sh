# Boots a node's root with its real systemd, in the place of the initramfs. Runs as PID 1 of new
# namespaces, in the node's directory. Arguments: the mounted root, then MOUNTPOINT=DIRECTORY for
# each of the node's cgroups.
set -eu
mount --make-rprivate /
mount --bind "$1" root
mount -t overlay overlay -o "lowerdir=$1/etc,upperdir=etc,workdir=work" root/etc
mount --rbind var root/var # with the data disks that a test has mounted there
mount -t tmpfs -o mode=755 tmpfs root/run
shift

# The node gets none of the host's disks, and cannot change its kernel settings.
mount -t tmpfs -o mode=755 tmpfs root/dev
for device in null zero full random urandom tty; do cp -a /dev/$device root/dev; done
cp -a /dev/null root/dev/kmsg
mkdir root/dev/net
mknod root/dev/net/tun c 10 200 # for wireguard-go
mknod root/dev/fuse c 10 229 # for the views of backups
mkdir root/dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts root/dev/pts
ln -s pts/ptmx root/dev/ptmx
mount -t proc proc root/proc
mount --bind root/proc/sys/net root/proc/sys/net
mount --rbind root/proc/sys root/proc/sys
mount -o remount,bind,ro root/proc/sys
cat /proc/sys/kernel/random/uuid >boot_id
mount --bind boot_id root/proc/sys/kernel/random/boot_id
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
	cat /proc/sys/$setting >"${setting##*/}" # a kubelet insists on writing these
	mount --bind "${setting##*/}" root/proc/sys/$setting
done

mount -t sysfs -o ro sysfs root/sys
mount -t tmpfs -o mode=755 tmpfs root/sys/fs/cgroup
for cgroup; do mkdir -p "root${cgroup%%=*}"; done
mount -o remount,ro root/sys/fs/cgroup # or systemd would add hierarchies to the host
for cgroup; do mount --bind "${cgroup#*=}" "root${cgroup%%=*}"; done

cd root
pivot_root . mnt
exec /usr/bin/env -i container=corebox-test /usr/bin/sh -c \
	'umount -l /mnt && exec /usr/lib/systemd/systemd corebox.esp SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1'
