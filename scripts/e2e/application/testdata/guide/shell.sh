# Runs before each page of the guide, and stands for the reader and for what the lab lacks.
set -e
cd "$HOME/gitea" 2>/dev/null || true
trap 'kill $forwarder $SSH_AGENT_PID 2>/dev/null || true' EXIT

# ask has the test do something, and waits for it.
ask() {
	echo "$*" >&3
	read -r _ <&4
}

make() { :; }

# The lab's servers run corebox already, so an installation only makes the cluster and the context.
nodectl() {
	case $* in
	install*--restore*)
		ask lose
		ask boot
		command nodectl "$@" --yes
		;;
	install*)
		ask boot
		command nodectl "$@" --yes
		case $* in *node2*) ask replicas ;; *) ask acme ;; esac
		;;
	"replace node1 node2") # the reader changes the DNS records when the command says so
		command nodectl "$@" --yes &
		until grep -q 'you can now change' "$HOME/output"; do
			kill -0 $!
			sleep 0.1
		done
		ask dns
		wait $!
		;;
	"context add ci"*) NODECTL_CONFIG=$HOME/pipeline command nodectl "$@" ;;
	*) command nodectl "$@" ;;
	esac
}

# The reader agrees to each plan, and takes the ID of a snapshot from the output.
appctl() {
	case $* in
	*--context\ ci*) NODECTL_CONFIG=$HOME/pipeline command appctl "$@" ;;
	forward*)
		command appctl "$@" &
		forwarder=$!
		until grep -q forwarding "$HOME/output"; do kill -0 $forwarder && sleep 0.1; done
		;;
	restore*--snapshot*) command appctl "${@:1:$#-1}" "$(grep -oP -- '--snapshot \K\w+' "$HOME/output" | tail -n 1)" --yes ;;
	status* | logs* | exec* | cp* | https) command appctl "$@" ;;
	*) command appctl "$@" --yes ;;
	esac
}
