# Runs before the tutorial's commands, and imitates those that need an image or a VM.
set -e

# ask has the test do something, and waits for it.
ask() {
	echo "$*" >&3
	read -r _ <&4
}

sleep() { command sleep 2; }

make() {
	local word
	for word; do
		case $word in
		VERSION=*) version=${word#*=} ;;
		UPDATE_ROOT=*) ask image "$version" "${word#*=}" ;;
		esac
	done
}

corebox() {
	case "$1 $2" in
	'vm ssh') shift 2; run_on_node "$@" ;;
	'vm '*) shift; ask "$@" ;;
	*) command corebox "$@" ;;
	esac
}

# run_on_node has a shell read the command, as sshd does. It fails while the node is off.
run_on_node() (
	read -r pid <"$COREBOX_VM_DIR/$1"
	shift
	exec nsenter --target "$pid" --pid --no-fork /bin/sh -c '"$@"; exit' sh \
		nsenter --target "$pid" --mount --net --uts --ipc --cgroup env -i PATH=/usr/bin HOME=/root sh -c 'cd; sudo() { "$@"; }; '"$*"
)
