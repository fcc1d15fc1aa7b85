//go:build full

package kubernetes

import (
	"net"
	"os"
	"strings"
	"time"
)

// enableFirewall loads the manual's rules on every node. All later steps run behind them.
func (c *cluster) enableFirewall() {
	rules := c.excerpt("firewall.md", "(?s)```\n(allow tcp 6443,10250.*?)```")
	rules = strings.ReplaceAll(rules, "10.0.0.0/24", subnet+"0/24") + "allow tcp,udp 53 from " + gateway + "\n"
	for _, n := range c.nodes {
		c.write(n.dir+"/var/root/firewall.conf", rules)
		n.run("cp firewall.conf /etc/corebox; systemctl start corebox-firewall")
	}
}

// checkClosedPorts takes the NodePorts' rule away from one node. kube-proxy's own rules must not
// open the port, whichever node has the pod.
func (c *cluster) checkClosedPorts() {
	const nodePort, proxyHealth = ":30080", ":10256"
	for _, n := range c.nodes {
		n.run("grep -v NodePorts firewall.conf >/etc/corebox/firewall.conf; nodectl firewall reload")
		for _, port := range []string{nodePort, proxyHealth} {
			c.wantDropped(n.address + port)
		}
		n.await("", "nodectl firewall | grep '^[1-9].* drop everything else'")
		n.await("", "curl -fsS -m 20 http://127.0.0.1"+proxyHealth+"/livez")
		n.run("cp firewall.conf /etc/corebox; nodectl firewall reload")
		c.await("the NodePort of "+n.name+" serves", func() error { return order(n.address) })
	}
}

func (c *cluster) wantDropped(address string) {
	c.t.Helper()
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err == nil {
		c.check(conn.Close())
	}
	if !os.IsTimeout(err) {
		c.t.Errorf("%s is not filtered: %v", address, err)
	}
}
