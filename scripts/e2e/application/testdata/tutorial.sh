# Runs before the tutorial's commands, and imitates those that need an image or a VM.
set -e

# ask has the test do something, and waits for it.
ask() {
	echo "$*" >&3
	read -r _ <&4
}

make() {
	local word version=1
	for word; do
		case $word in VERSION=*) version=${word#*=} ;; esac
	done
	ask install "$version"
}

corebox() {
	[ "$1" = vm ]
	shift
	ask "$@"
}

fails() {
	if "$@"; then exit 1; fi
}
