put() { mkdir -p "${1%/*}"; echo "$2" >"$1"; }
has() { test "$(cat "$1")" = "$2"; }
lacks() { test ! -e "$1"; test ! -L "$1"; }
extension() {
	root=$1
	shift
	put "$root/usr/lib/extension-release.d/extension-release.${root##*/}" ID=_any
	for file; do put "$root/$file" "${root##*/}"; done
}

mkdir -p /var/opt /var/usrlocal /var/libexec/kubernetes
own='/opt/app/db /opt/bin/both /usr/local/bin/own /usr/libexec/kubernetes/own'
for dir in /opt/data /opt/data/logs /usr/share/zoneinfo /usr/share/zoneinfo/inner; do
	mkdir -p $dir
	mount -t tmpfs disk $dir
	own="$own $dir/file"
done
for file in $own; do put $file 0; done
echo 'disk /opt/data tmpfs defaults' >/etc/fstab
mount -a # must not cover it with another

# The owner's files have what was written after the last step, and take the next write.
step=0
check() {
	for file in $own; do
		has $file $step
		put $file $((step + 1))
	done
	step=$((step + 1))
	test "$(stat -c %d /opt/ /usr/local/ /var | uniq | wc -l)" = 1
	test -x /sbin/modprobe
}
sysext() { systemd-sysext --no-reload "$1"; check; }

# A release's extension needs no space on STATE.
extension /var/tmp/corebox-signed usr/bin/signed
mkdir /run/extensions
ln -s /var/tmp/corebox-signed /run/extensions/
sysext refresh
has /usr/bin/signed corebox-signed
lacks /var/lib/extensions.merged
rm /run/extensions/corebox-signed
sysext refresh

extension /var/lib/extensions/plain usr/bin/plain
sysext merge
has /usr/bin/plain plain

files='opt/vendor/lib/a opt/bin/tool opt/app/plugin usr/local/bin/tool usr/local/etc/a usr/libexec/kubernetes/a usr/sbin/tool'
extension /etc/extensions/zoo opt/bin/both $files
extension /etc/extensions/50-numbered usr/local/bin/numbered
extension /etc/extensions/foreign opt/foreign
put /etc/extensions/foreign/usr/lib/extension-release.d/extension-release.foreign ID=other
mv /var/tmp/packed.raw /opt/data/packed-1.raw
ln -s /opt/data/packed-1.raw /etc/extensions/packed.raw
ln -s /var/tmp/corebox-signed /run/extensions/
for round in first second; do
	sysext refresh
	has /sbin/signed corebox-signed
	has /sbin/plain plain
	for file in $files; do has /$file zoo; done
	has /opt/packed/file packed
	has /usr/local/bin/numbered 50-numbered
	lacks /opt/foreign
done
rm /run/extensions/corebox-signed
sysext refresh
lacks /sbin/signed
put /usr/local/etc/own own
test "$(ls /var/lib/extensions.merged/copies | wc -l)" = 3
test "$(grep -c ' /etc/' /proc/mounts)" = 0

# runc puts an overlay on top of /usr/bin.
mount -t overlay -o lowerdir=/usr/bin:/var/tmp none /mnt
umount /mnt

# A mount inside an extension's directory is not dropped.
mount -t tmpfs disk /opt/vendor/lib
put /opt/vendor/lib/own own
cp -a /etc/extensions/zoo /var/tmp/ # an upgrade pulls the files from under the merge
rm -r /etc/extensions/zoo
mv /var/tmp/zoo /etc/extensions/
mounted=$(grep vendor/lib /proc/self/mountinfo)
for verb in refresh unmerge merge; do
	if systemd-sysext --no-reload $verb; then exit 1; fi
	sh /run/corebox/health.d/17-extension-files | grep 'reboot, or unmount it first'
	check
	test "$(grep vendor/lib /proc/self/mountinfo)" = "$mounted"
	has /opt/vendor/lib/own own
done
has /usr/bin/plain plain

# At a boot, it is there before the merge.
power_cycle() {
	umount /opt/vendor/lib
	sysext unmerge
	rm /run/corebox-sysext.lock
}
power_cycle
mkdir -p /var/lib/extensions.merged/opt/vendor/lib
mount -t tmpfs disk /var/lib/extensions.merged/opt/vendor/lib
put /var/lib/extensions.merged/opt/vendor/lib/own own
sysext refresh
has /opt/vendor/lib/own own
has /usr/local/bin/tool zoo
power_cycle
sysext refresh
lacks /run/corebox/health.d/17-extension-files

# A merge that fails leaves the last one.
put /etc/extensions/broken.raw junk
if systemd-sysext --no-reload refresh; then exit 1; fi
check
has /usr/local/bin/tool zoo
rm /etc/extensions/broken.raw

# The owner replaces a link, and removes its extension.
rm /opt/bin/tool
put /opt/bin/tool own
rm -r /etc/extensions/zoo
sysext refresh
has /opt/bin/tool own
lacks /opt/vendor

sysext unmerge
lacks /usr/bin/plain
test -z "$(find /var/opt /var/usrlocal /var/libexec /run/extensions -type l)"
test "$(grep -c extensions.merged /proc/mounts)" = 0

# /usr is merged even if nothing can be created on STATE.
rm -r /var/lib/extensions.merged
touch /var/lib/extensions.merged
export $(sed -n s/^Environment=//p /usr/lib/systemd/system/systemd-sysext.service)
sysext refresh
has /usr/bin/plain plain
