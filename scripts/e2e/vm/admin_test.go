package vm_test

// prints takes pairs of a command and its whole output.
func (n *node) prints(pairs ...string) {
	n.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got, err := n.try(pairs[i]); err != nil || got != pairs[i+1] {
			n.t.Errorf("%s: %v\n got %q\nwant %q", pairs[i], err, got, pairs[i+1])
		}
	}
}

// systemBus uses systemd's tools as an administrator does over SSH, without sudo.
func (n *node) systemBus() {
	n.prints("systemctl status sshd | grep -o 'active (running)'", "active (running)",
		"networkctl reload && networkctl status > /dev/null && networkctl status 2 | grep -o 'State: routable'", "State: routable",
		"echo in | systemd-run --quiet --wait --pipe sh -c 'cat; id -u; exit 3'; echo $?", "in\n0\n3",
		"! sudo -u nobody systemctl stop sshd 2> /dev/null; systemctl is-active sshd", "active",
		"journalctl -b -o cat -u dbus | grep -o -m 1 'only root and users who may use sudo'", "only root and users who may use sudo",
		"journalctl -b -q -p warning -u systemd-networkd -u systemd-timesyncd -u init.scope | grep -iE 'bus|hostname' || :", "",
		"udevadm info -q property /sys/class/net/e* | grep NAMING_SCHEME; grep -o 'net.naming_scheme=[^ ]*' /proc/cmdline", "ID_NET_NAMING_SCHEME=v257\nnet.naming_scheme=v257")
	n.t.Logf("the bus uses %s", n.run("grep RssAnon /proc/$(pidof busd)/status"))
}

// toolbox needs the container web, and its image.
func (n *node) toolbox() {
	n.prints("export TOOLBOX_IMAGE=web; toolbox /bin/sh -c 'cat /media/root/etc/hostname /proc/1/comm; ls /dev/vda; echo kept > /note; exit 3'; echo $?; echo 'cat /note' | toolbox; toolbox --reset",
		"corebox\nsystemd\n/dev/vda\n3\nkept",
		"sudo nsenter -t $(docker inspect -f '{{.State.Pid}}' web) -a /busybox cat /index.html /proc/1/comm; wget -qO- localhost:8080", "from a containerbusybox\nfrom a container")
}

// fill takes all the space that a container can get, in a host directory and in its own layer.
const fill = `for dir in /host /; do
	for mib in 4096 2048 1024 512 256 128 64 32 16 8 4 2 1; do fallocate -l ${mib}M $dir/$mib 2> /dev/null; done
done
dd if=/dev/zero of=/last bs=1M count=8 2>&1 | grep -o -m 1 "quota exceeded"`

// reservedSpace checks that kvd and the updater can write when containers no longer can.
func (n *node) reservedSpace() {
	n.prints("sudo mkdir /srv/fill; docker run --name fill --network none -v /srv/fill:/host web /bin/sh -c '"+fill+"'", "quota exceeded",
		"sudo -u kvd fallocate -l 500M /var/lib/kvd/test && kvctl put full disk && kvctl alarm list", "OK",
		"systemd-run -qP -p CapabilityBoundingSet= fallocate -l 100M /var/lib/corebox/update/test", "")
	n.run("sudo rm -r /srv/fill /var/lib/kvd/test /var/lib/corebox/update/test; docker rm fill")
}
