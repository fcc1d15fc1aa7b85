package lab

import (
	"os"
	"os/exec"
	"strconv"
)

// imitateWireGuard gives the node the host's wireguard-go, which noded starts if the kernel has no WireGuard. It runs in a
// unit of its own, so that it outlives noded as the kernel's interface does.
func (n *Node) imitateWireGuard() {
	const daemon, starter = "/var/usrlocal/bin/wireguard-daemon", "/var/usrlocal/bin/wireguard-go"
	program, err := exec.LookPath("wireguard-go")
	n.l.Check(err)
	n.l.Host("cp", program, n.Dir+daemon)
	n.l.Write(n.Dir+"/etc/systemd/system/wireguard-go@.service", "[Service]\nType=forking\nExecStart="+daemon+" %i\nSuccessExitStatus=1\n")
	n.l.Write(n.Dir+starter, "#!/bin/sh\nexec systemctl restart \"wireguard-go@$1.service\"\n")
	n.l.Check(os.Chmod(n.Dir+starter, 0o755))
}

// DropTunnel stops noded, and takes the tunnel out of the kernel as the boot of an earlier release does. A test calls it
// before it swaps a running node's programs for those of such a release.
func (n *Node) DropTunnel() {
	const drop = `ip link delete corebox-wg
		for family in ip ip6; do nft delete table $family corebox-tunnel; done; :`
	n.Run("systemctl stop noded")
	n.l.Host("nsenter", "--net", "--target", strconv.Itoa(n.Pid()), "sh", "-c", "exec 2>/dev/null; "+drop) // it may have only a part
}
