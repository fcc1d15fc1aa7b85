# Runs before the tutorial's commands, and imitates those that need an image or a VM.
set -e

# ask has the test do something, and waits for it.
ask() {
	echo "$*" >&3
	read -r _ <&4
}

sleep() { command sleep 0.5; }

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

# run_on_node has a shell read the command, as sshd does. A node's files are below its root directory.
run_on_node() (
	read -r pid root <"$COREBOX_VM_DIR/$1"
	shift
	line=$*
	cd "$root"
	exec nsenter --target "$pid" --net env -i PATH="$PATH" COREBOX_ROOT="$root" bash -c '
		sudo() { "$@"; }
		updatectl() { command updatectl "$@" --socket "$COREBOX_ROOT/run/corebox/updated.sock"; }
		'"${line//\/var\/srv/$root/var/srv}"
)
