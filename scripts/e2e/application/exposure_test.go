//go:build full

package application

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// The tests of this file follow the README, and then scan all TCP ports of the node.

const (
	publicPorts  = "22 80 443 2222"
	clusterPorts = " 2376 2379 2380 2381 2382"

	ipv6Subnet = "fd77::"
	// mockMetadata stands in for the hoster's service. No test sends anything to a real one's address.
	mockMetadata = "192.0.2.99"

	// forge is the README's project with a password, and with the ports that it had on a laptop. BusyBox plays both programs.
	forge = `
x-corebox: {settle: 0s, timeout: 20m}
services:
  gitea:
    image: registry.test/busybox:1
    restart: unless-stopped
    depends_on: [db]
    command: [sh, -c, "echo private >/data/index.html; httpd -p 22 -h /tmp; exec httpd -f -h /data"]
    ports: ["8080:80", "2222:22"]
    volumes: [data:/data]
    x-corebox:
      https: first.test:80
      https-auth: {user: ann, password: "${PASSWORD}"}
  db:
    image: registry.test/busybox:1
    restart: unless-stopped
    command: [httpd, -f, -p, "5432", -h, /tmp]
    ports: ["5432:5432"]
volumes: {data: }
`
	neighbour = `
x-corebox: {settle: 0s, timeout: 20m}
services:
  plain:
    image: registry.test/scan:1
    restart: unless-stopped
    command: [sleep, "99999"]
  trusted:
    image: registry.test/scan:1
    restart: unless-stopped
    command: [sleep, "99999"]
    x-corebox: {metadata: true}
networks:
  default:
    enable_ipv6: true
    ipam: {config: [{subnet: "fd79::/64"}]}
`
)

// TestInstallOverSSHOpensOnlyWhatIsMeant takes over a VM with Debian, which is plugged into the lab's switch.
func TestInstallOverSSHOpensOnlyWhatIsMeant(t *testing.T) {
	build := need.Build(t)
	o := newScanningOperator(t, build)
	o.Host("sh", "-ec", "ip tuntap add rented mode tap; ip link set rented up master switch")
	t.Cleanup(func() { o.Host("ip", "link", "delete", "rented") })
	network := fmt.Sprintf("Address=%s50/64\nGateway=%s\n", ipv6Subnet, lab.Gateway)
	o.startDebian(build+"/rented-debian.raw", network, "tap,model=virtio-net-pci,ifname=rented,script=no,downscript=no")
	o.prepareServers()
	o.awaitDebian()
	o.Host(o.Dir+"/bin/ssh", "root@"+rentedAddress, "echo nameserver "+lab.Gateway+" >/etc/resolv.conf")
	o.followREADMEAndScan(rentedAddress, ipv6Subnet+"50", "--image", build+"/slot", "--timeout", "20m")
	o.Step("a token", func() {
		o.succeed("ticket")
		require.Equal(o.T, publicPorts+clusterPorts, o.scan(rentedAddress))
	})
}

// TestALoneNodeOpensOnlyWhatIsMeant is the same on a node of the lab, and takes a fraction of the time.
func TestALoneNodeOpensOnlyWhatIsMeant(t *testing.T) {
	o := newScanningOperator(t, need.Build(t))
	n := o.Add()
	o.Write(n.Dir+"/etc/systemd/network/00-eth0.network.d/ipv6.conf", "[Network]\nAddress="+ipv6Subnet+"11/64\n")
	o.bootServer(n)
	o.prepareServers()
	o.followREADMEAndScan(n.Address, ipv6Subnet+"11")
	closes := func() {
		n.Await("until a token", "nodectl firewall")
		require.Equal(o.T, publicPorts, o.scan(n.Address))
	}
	o.Step("a context without SSH", func() {
		o.succeed("context", "add", "direct", "--user", "bob", "ssh://core@"+n.Address)
		closes()
		o.succeed("context", "update", "direct", n.Address)
		o.succeed("nodes", "--context", "direct")
		o.succeed("credentials", "--revoke", "bob")
		closes()
		o.succeed("context", "add", "both", "--user", "eve", n.Address, "ssh://core@"+n.Address)
		require.Equal(o.T, publicPorts+clusterPorts, o.scan(n.Address))
		o.succeed("credentials", "--route", "ssh", "eve")
		closes()
	})
	o.Step("a second server", func() {
		second := o.addServer()
		install := o.command("install", "core@"+second.Address)
		answers, err := install.StdinPipe()
		o.Check(err)
		o.Check(install.Start())
		o.Await("the ports are open while it asks", func() error {
			if open := o.scan(n.Address); open != publicPorts+clusterPorts {
				return fmt.Errorf("only %s are", open)
			}
			return nil
		})
		o.Check(answers.Close())
		require.Error(o.T, install.Wait())
		closes()
		o.succeed("install", "--yes", "core@"+second.Address)
	})
}

// scan returns the TCP ports that are open to the workstation, which to a node is any other host.
func (o *operator) scan(address string) string {
	return strings.TrimSpace(o.Host(o.Dir+"/scan", address))
}

func newScanningOperator(t *testing.T, build string) *operator {
	o := &operator{binary: build + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	o.Host("ip", "address", "add", ipv6Subnet+"1/64", "dev", "switch", "nodad")
	return o
}

// prepareServers starts what a node finds on the Internet and at its hoster, except for the ACME server.
func (o *operator) prepareServers() {
	o.startS3()
	o.pushRestic()
	o.pushCaddy()
	o.Host("go", "build", "-ldflags=-s", "-tags=netgo", "-o", o.Dir+"/scan", "./testdata/scan")
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	o.push("registry.test/scan:1", o.layer(map[string]string{"scan": o.Dir + "/scan"}), v1.Config{StopSignal: "SIGKILL"})

	o.Host("ip", "address", "add", mockMetadata+"/32", "dev", "switch")
	listener, err := net.Listen("tcp", mockMetadata+":80")
	o.Check(err)
	o.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "the hoster's token") }))
	conn, err := net.ListenPacket("udp", mockMetadata+":53")
	o.Check(err)
	resolver := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		if response, err := dns.Exchange(request, lab.Gateway+":53"); err == nil {
			_ = w.WriteMsg(response) // the client would retry
		}
	})}
	go func() { _ = resolver.ActivateAndServe() }() // it ends with the socket
	o.T.Cleanup(func() { o.Check(conn.Close()) })
}

// introduceServers has a node trust the lab's registry, and take the mock for a metadata service.
func (o *operator) introduceServers(address string) {
	script := fmt.Sprintf(`for host in %s; do mkdir -p /etc/docker/certs.d/$host; echo '%s' >/etc/docker/certs.d/$host/ca.crt; done
		mkdir -p /etc/systemd/system/boxd.service.d
		printf '[Service]\nEnvironment=COREBOX_METADATA_ADDRESSES=%s\n' >/etc/systemd/system/boxd.service.d/mock.conf
		systemctl daemon-reload; systemctl restart boxd`, strings.Join(gatewayNames(), " "), o.Read(o.cert), mockMetadata)
	cmd := exec.CommandContext(o.T.Context(), o.Dir+"/bin/ssh", "core@"+address, "sudo", "sh", "-e")
	cmd.Stdin = strings.NewReader(script)
	output, err := cmd.CombinedOutput()
	require.NoError(o.T, err, "%s", output)
}

func (o *operator) followREADMEAndScan(ipv4, ipv6 string, installOptions ...string) {
	forgeDir, neighbourDir := o.Dir+"/gitea", o.Dir+"/neighbour"
	o.Write(forgeDir+"/compose.yaml", forge)
	o.Write(forgeDir+"/.env", "PASSWORD=only-for-ann\n")
	o.Write(neighbourDir+"/compose.yaml", neighbour)
	o.PointDNS("first.test", ipv4)
	browser := &http.Client{Transport: trusting(o.startPebble())}
	inNeighbour := func(service string, command ...string) string {
		output, err := o.commandIn(neighbourDir, slices.Concat([]string{"appctl", "exec", service}, command)...).CombinedOutput()
		lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(output)), "\n"), func(line string) bool { return strings.HasPrefix(line, "cluster: ") })
		if err != nil {
			lines = append(lines, err.Error())
		}
		return strings.Join(lines, "\n")
	}

	o.Step("install", func() {
		o.succeed(slices.Concat([]string{"install", "--yes", "--name", "node1"}, installOptions, []string{"root@" + ipv4})...)
		o.introduceServers(ipv4)
	})
	o.Step("deploy", func() {
		o.appctl(o.Dir, "https", "--acme-server", "https://acme.test:14000/dir", "--acme-ca", o.cert)
		require.Contains(o.T, o.appctl(forgeDir, "deploy", "--yes"), "https://first.test")
		o.appctl(neighbourDir, "deploy", "--yes")
		page, _ := get(browser, "https://first.test") // which fails for the status
		require.NotContains(o.T, page, "private")
		o.Await("the site takes the password", func() (err error) {
			page, err = get(browser, "https://ann:only-for-ann@first.test")
			return err
		})
		require.Contains(o.T, page, "private")
	})
	o.Step("back up", func() {
		require.Contains(o.T, o.appctl(o.Dir, slices.Concat([]string{"backups", s3Bucket, "--yes"}, o.destinationOptions())...), "backed up gitea")
	})
	// One step, so that a failure hides no other.
	o.Step("scan", func() {
		assert.Equal(o.T, publicPorts, o.scan(ipv4), "from outside, over IPv4")
		assert.Equal(o.T, publicPorts, o.scan(ipv6), "from outside, over IPv6")
		// The database's port is for the cluster, which includes its containers. No port of the site is.
		assert.Equal(o.T, publicPorts+" 5432", inNeighbour("plain", "scan", ipv4), "from a container, over IPv4")
		assert.Equal(o.T, publicPorts, inNeighbour("plain", "scan", ipv6), "from a container, over IPv6")

		fetch := []string{"wget", "-qO-", "http://" + mockMetadata}
		assert.Equal(o.T, "the hoster's token", inNeighbour("trusted", fetch...))
		assert.Contains(o.T, inNeighbour("plain", fetch...), "Connection refused")
		assert.Contains(o.T, inNeighbour("plain", "nslookup", "-type=a", "registry.test", mockMetadata), lab.Gateway)
	})
}
