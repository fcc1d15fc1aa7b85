# Installs NAME=VERSION from conda-forge, or several packages with + between them, and prints their directory.
# The default restic is built from its Go module instead, which has each release at once.
set -eu
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/corebox/$(echo "$1" | tr = -)
if [ ! -e "$prefix/complete" ] && [ "$1" = restic=0.20.0 ]; then
	GOBIN=$prefix/bin GOFLAGS=-trimpath CGO_ENABLED=0 go install -ldflags=-s "github.com/restic/restic/cmd/restic@v${1#*=}" >&2
	touch "$prefix/complete"
elif [ ! -e "$prefix/complete" ]; then
	command -v micromamba >/dev/null || { echo "cannot install $1: this needs micromamba" >&2; exit 1; }
	rm -rf "$prefix"
	micromamba create -q -y -p "$prefix" --override-channels -c conda-forge $(echo "$1" | tr + " ") >&2
	touch "$prefix/complete"
fi
echo "$prefix"
