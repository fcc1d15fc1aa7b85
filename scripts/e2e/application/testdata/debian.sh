# Unpacks packages of Debian 12 with their dependencies, and prints the path of a layer that has them.
# Arguments: "old" for the versions of the last point release or "new" for those with security updates, then the packages.
set -eu
age=$1
shift
layer=${XDG_CACHE_HOME:-$HOME/.cache}/corebox/debian-$age-$(echo "$*" | cat - "$0" | sha256sum | cut -c -12).tar
if [ ! -e "$layer" ]; then
	release=bookworm-security
	[ "$age" = new ] || release=bookworm
	root=$(mktemp -d)
	trap 'rm -rf "$root"' EXIT
	mmdebstrap --quiet --variant=extract --aptopt="APT::Default-Release \"$release\"" --include="$*" bookworm "$root" >&2
	mkdir -p "${layer%/*}"
	# The tests need none of these, and each node would have to pull them.
	cd "$root"
	rm -rf dev var/cache var/lib/apt usr/share/doc usr/share/man usr/share/locale usr/share/fonts usr/lib/*/gconv
	rm -rf usr/share/perl* usr/lib/*/*perl* usr/lib/*/libx265* usr/lib/*/libSvt* usr/lib/*/libaom* usr/lib/*/librav1e* usr/lib/file
	find usr/bin -size +2M ! -name mariadb ! -name mariadb-admin ! -name mariadb-dump ! -name my_print_defaults -delete
	tar -cf "$layer.partial" .
	mv "$layer.partial" "$layer"
fi
echo "$layer"
