# Writes the layer of an image: BusyBox, and files of the host with the libraries that they need.
# Arguments: the archive, a directory whose content is added, then the files and directories.
set -eu
archive=$1 root=$2
shift 2
mkdir -p "$root/bin" "$root/etc"
mkdir -p -m 1777 "$root/tmp"
mkdir -p -m 777 "$root/data" # so that every user can write to a new volume there
chmod 755 "$root"
cp /bin/busybox "$root/bin"
chroot "$root" /bin/busybox --install -s /bin
for user in root:0 www-data:33 postgres:70 mysql:999 git:1001; do
	echo "${user%:*}:x:${user#*:}:${user#*:}::/:/bin/sh" >>"$root/etc/passwd"
	echo "${user%:*}:x:${user#*:}:" >>"$root/etc/group"
done
for path; do
	cp -RL --parents "$path" "$root"
	for library in $(ldd "$path" 2>/dev/null | grep -o '/[^ ]*'); do cp -L --parents "$library" "$root"; done
done
find "$root" -type d ! -perm -005 -exec chmod a+rx {} + # a path may lead through a home directory
tar -cf "$archive" -C "$root" .
