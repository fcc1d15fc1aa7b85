// Package workstation gives a test's cluster a host that reaches it only through a cloud's 1:1 NAT,
// and that logs in with OpenSSH's ssh. The table of clustertest.Main needs sshd.
package workstation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A Workstation is no corebox node. Its packets to the nodes' own addresses are dropped.
type Workstation struct {
	*clustertest.Node
	t       *testing.T
	gateway *clustertest.Node
}

// New adds two hosts to the cluster's switch: the gateway and the workstation.
func New(t *testing.T, c *clustertest.Cluster) *Workstation {
	need.Programs(t, "ssh", "ssh-keygen", "nft")
	w := &Workstation{t: t, gateway: c.Add(), Node: c.Add()}
	w.gateway.MustRun("sh", "-ec", `ip address add 192.0.2.254/24 dev eth0; echo 1 >/proc/sys/net/ipv4/ip_forward
		for link in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$link/send_redirects; done`)
	w.gateway.MustRun("nft", `table ip cloud {
		chain pre { type nat hook prerouting priority -100; }
		chain post { type nat hook postrouting priority 100; masquerade; }
		chain pass { type filter hook forward priority 0; policy drop; ct status dnat accept; }
	}`)
	w.MustRun("sh", "-ec", `ip address flush dev eth0; ip address add 192.0.2.200/24 dev eth0; ip route add default via 192.0.2.254
		ssh-keygen -q -t ed25519 -N '' -f key`)
	ssh, err := exec.LookPath("ssh")
	require.NoError(t, err)
	// ssh finds its config through /etc/passwd, and not through $HOME.
	w.WriteFile("bin/ssh", fmt.Sprintf("#!/bin/sh\necho login >>%s/logins\nexec %s -F %[1]s/ssh_config \"$@\"\n", w.Root, ssh))
	require.NoError(t, os.Chmod(w.Root.Path("bin/ssh"), 0o755))
	w.Env = []string{"COREBOX_ROOT=", "PATH=" + w.Root.Path("bin") + ":" + os.Getenv("PATH")}
	w.ConfigureSSH("")
	return w
}

// ConfigureSSH puts lines before the defaults of ssh's config.
func (w *Workstation) ConfigureSSH(lines string) {
	w.WriteFile("ssh_config", fmt.Sprintf("%s\nHost *\nIdentityFile %s/key\nUserKnownHostsFile %[2]s/known_hosts\n"+
		"StrictHostKeyChecking accept-new\nBatchMode yes\nLogLevel ERROR\n", lines, w.Root))
}

// Logins returns how often ssh has run.
func (w *Workstation) Logins() int {
	text, _ := os.ReadFile(w.Root.Path("logins")) // absent before the first
	return strings.Count(string(text), "\n")
}

// Forward maps TCP ports, such as "22, 2376-2382", of a public address to a node, and returns that address.
func (w *Workstation) Forward(n *clustertest.Node, ports string) string {
	public := fmt.Sprint("203.0.113.", n.Address.As4()[3])
	w.gateway.MustRun("nft", fmt.Sprintf("add rule ip cloud pre ip daddr %s tcp dport { %s } dnat to %s", public, ports, n.Address))
	return public
}

// StartSSH lets the workstation log in to a node as root. options are further arguments of sshd.
func (w *Workstation) StartSSH(n *clustertest.Node, options ...string) {
	n.WriteFile("/etc/passwd", "root:x:0:0::"+string(n.Root)+":/bin/sh\n")
	n.WriteFile("/etc/group", "root:x:0:\n")
	n.WriteFile("/etc/ssh/authorized_keys.d/root", w.MustRun("cat", "key.pub")+"\n")
	sshd := n.Command(append([]string{
		"sshd", "--patient", "--root", string(n.Root), "--host-keys", n.Root.Path("host-keys"),
		"-o", "StrictModes=no", "-o", "SetEnv=COREBOX_ROOT=" + string(n.Root) + " PATH=" + os.Getenv("PATH"),
	}, options...)...)
	require.NoError(w.t, n.Start(sshd))
	clustertest.Eventually(w.t, func() error {
		conn, err := n.Dial(w.t.Context(), "tcp", "127.0.0.1:22")
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
