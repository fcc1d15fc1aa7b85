#!/bin/sh
# Installs corebox's tools under $PREFIX: by default /usr/local for root, and ~/.local for others.
# $COREBOX_URL names a mirror of the site. Nothing runs before the last line has arrived.
set -eu

die() { echo "install: $*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

download() {
	if has curl; then curl -fsSL -o "$2" "$1"; else wget -q -O "$2" "$1"; fi
}

sha256() {
	if has sha256sum; then sha256sum; else shasum -a 256; fi | cut -c 1-64
}

# Names that belong to another program stay as they are.
check_names() {
	for name in $(tar -tzf "$1" | sed -n 's|^[^/]*/bin/\(..*\)|\1|p'); do
		link=$prefix/bin/$name
		[ "$name" != corebox ] && { [ -e "$link" ] || [ -L "$link" ]; } || continue
		[ "$(readlink "$link")" = corebox ] || die "cannot replace $link: it belongs to another program; nothing was installed"
	done
}

main() {
	case $(uname -sm) in
@PACKAGES@
	*) die "cannot find a stable release for $(uname -sm): there may be none at the moment; @SITE@/index.html lists what there is" ;;
	esac
	site='@SITE@' prefix=/usr/local
	[ "$(id -u)" = 0 ] || prefix=${PREFIX:-$HOME/.local}
	site=${COREBOX_URL:-$site} prefix=${PREFIX:-$prefix}
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	archive=$work/archive
	echo "downloading ${file##*/}"
	case $file in
	*://*) url=$file ;;
	*) url=$site/$file ;;
	esac
	download "$url" "$archive" || die "cannot download $url"
	[ "$(sha256 <"$archive")" = "$sum" ] || die "cannot use $url: it does not match its checksum; nothing was installed"
	check_names "$archive"
	# tar would replace a directory that is a symlink, and change the modes of the others.
	tar -xzf "$archive" -C "$work" --strip-components 1 --no-same-owner
	(cd "$work" && find . ! -type d ! -name archive) | while read -r name; do
		mkdir -p "$prefix/${name%/*}"
		mv -f "$work/$name" "$prefix/$name"
	done
	echo "installed corebox in $prefix/bin"
	case :$PATH: in
	*:"$prefix/bin":*) ;;
	*) echo "add that directory to your PATH" ;;
	esac
}

main
