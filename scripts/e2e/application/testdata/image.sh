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
printf 'root:x:0:0::/:/bin/sh\npostgres:x:70:70::/:/bin/sh\n' >"$root/etc/passwd"
printf 'root:x:0:\npostgres:x:70:\n' >"$root/etc/group"
for path; do
	cp -RL --parents "$path" "$root"
	for library in $(ldd "$path" 2>/dev/null | grep -o '/[^ ]*'); do cp -L --parents "$library" "$root"; done
done
tar -cf "$archive" -C "$root" .
