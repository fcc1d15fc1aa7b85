# Installs NAME=VERSION from conda-forge, or several packages with + between them, and prints their directory.
set -eu
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/corebox/$(echo "$1" | tr = -)
if [ ! -e "$prefix/complete" ]; then
	command -v micromamba >/dev/null || { echo "cannot install $1: this needs micromamba" >&2; exit 1; }
	rm -rf "$prefix"
	micromamba create -q -y -p "$prefix" --override-channels -c conda-forge $(echo "$1" | tr + " ") >&2
	touch "$prefix/complete"
fi
echo "$prefix"
