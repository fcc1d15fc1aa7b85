package application

import (
	"fmt"
	"os"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// useSSH gives the workstation a key, and an ssh that uses it.
func (o *operator) useSSH() {
	const ssh = "#!/bin/sh\nexec /usr/bin/ssh -F none -i %[1]s/key -o UserKnownHostsFile=%[1]s/known -o StrictHostKeyChecking=accept-new \"$@\"\n"
	o.hasContext = true
	o.Host("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", o.Dir+"/key")
	o.Write(o.Dir+"/bin/ssh", fmt.Sprintf(ssh, o.Dir))
	o.Check(os.Chmod(o.Dir+"/bin/ssh", 0o755))
}

// bootServer boots a new node with the files that `nodectl install` writes.
func (o *operator) bootServer(n *lab.Node) *lab.Node {
	o.provision(n)
	o.Boot()
	n.Await("", "systemctl is-active sshd")
	return n
}

// provision gives a node that is off the files that `nodectl install` writes.
func (o *operator) provision(n *lab.Node) {
	o.Check(os.Remove(n.Dir + "/etc/systemd/system/sshd.service"))
	o.Check(os.Remove(n.Dir + "/etc/corebox/update-root.json"))
	o.Write(n.Dir+"/etc/ssh/authorized_keys.d/core", o.Read(o.Dir+"/key.pub"))
	o.Write(n.Dir+"/etc/corebox/firewall.conf", "allow tcp 22\nallow deployed\n")
	o.Write(n.Dir+"/etc/corebox/update.conf", "REBOOT_WINDOW=03:00 2h\n")
	o.Write(n.Dir+"/etc/tmpfiles.d/systemd-nologin.conf", "") // the lab masks the unit that allows logins
}
