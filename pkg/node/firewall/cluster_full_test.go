//go:build full

package firewall_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func engineApplets() cli.Table {
	return slices.DeleteFunc(applets.Table(), func(a cli.Applet) bool {
		return !slices.Contains([]string{"box", "boxd", "boxnet", "boxshim", "runc"}, a.Name)
	})
}

func TestPublishedPorts(t *testing.T) {
	t.Parallel()
	server, friend, stranger := threeHosts(t)
	socket := "unix://" + server.Root.Path("/run/docker.sock")
	server.Env = append(server.Env, "DOCKER_HOST="+socket)
	server.load("allow tcp 8080,8086 from 10.77.0.2 fd77::2\nallow tcp 7\nallow tcp 5432 from containers")
	engine := server.Command("boxd", "-H", socket, "--data-root", "boxd", "--exec-root", "run/boxd")
	require.NoError(t, server.Start(engine))
	t.Cleanup(func() {
		_, _ = server.Run("box", "rm", "-f", "four", "six") // they may not have been created
		require.NoError(t, engine.Process.Signal(syscall.SIGTERM))
		require.NoError(t, engine.Wait())
	})
	server.await("box version", "Server")
	server.sh(`mkdir -p fs/bin; for t in sh nc cat; do cp /bin/busybox fs/bin/$t; done; tar -C fs -c . | box import - busybox
		box network create --ipv6 --subnet fd79::/64 -o com.docker.network.bridge.name=custom six
		box run -d --name four -p 8080:7 -p 8081:7 busybox nc -ll -p 7 -e cat
		box run -d --name six --network six -p 8086:7 -p 8087:7 busybox nc -ll -p 7 -e cat`)

	// The IPv6 ports of the first container go through boxnet's proxy. All others are translated.
	for _, address := range []string{"10.77.0.1", "[fd77::1]"} {
		friend.reaches("tcp "+address+":8080", "tcp "+address+":8086")
		stranger.isDroppedBy(server, "tcp "+address+":8080", "tcp "+address+":8086")
		friend.isDroppedBy(server, "tcp "+address+":8081", "tcp "+address+":8087")
		server.reaches("tcp "+address+":8081", "tcp "+address+":8087")
	}
	server.reaches("tcp 127.0.0.1:8081", "tcp [::1]:8081")

	server.serve(5432, 5433)
	friend.serve(7)
	stranger.isDroppedBy(server, "tcp 10.77.0.1:5432")
	for _, container := range []string{"four", "six"} {
		ask := "echo hello | box exec -i " + container + " nc -w 1 "
		server.await(ask+"10.77.0.2 7 | tr a-z A-Z", "HELLO")
		server.await(ask+"10.77.0.1 5432 | tr a-z A-Z", "HELLO")
		server.says(ask+"10.77.0.1 5433", "timed out")
	}
	server.await("echo hello | box exec -i six nc -w 1 six 7 | tr a-z A-Z", "HELLO") // by boxnet's DNS

	server.MustRun("nodectl", "firewall", "unload")
	stranger.reaches("tcp 10.77.0.1:8081", "tcp [fd77::1]:8081", "tcp [fd77::1]:8087")
}

func TestLabelsFollowMembership(t *testing.T) {
	t.Parallel()
	db, web, other := threeHosts(t)
	for _, h := range []host{db, web, other} {
		h.PowerOn()
		h.load("allow tcp 22")
	}
	db.serve(5432)
	db.MustRun("nodectl", "init", "--subnet", clustertest.Subnet)
	web.MustRun("nodectl", "join", db.sh("nodectl ticket --label role=web"))
	other.MustRun("nodectl", "join", db.sh("nodectl ticket --watcher"), "--label", "role=web")
	db.await("nodectl nodes | grep -c healthy", "3 <nil>")
	other.says("nodectl firewall", "allow cluster (ports: 2376, 2381, 2382)")
	if db.has("/var/lib/corebox/cluster/firewall-members.json") {
		t.Error("noded follows the nodes although no rule selects any")
	}

	db.load("allow tcp 5432 from role=web")
	web.reaches("tcp 10.77.0.1:5432", "tcp [fd77::1]:5432")
	other.isDroppedBy(db, "tcp 10.77.0.1:5432", "tcp [fd77::1]:5432")
	db.says("nodectl firewall", "role=web (nodes: n2; labels not granted: n3)")

	db.sh("nodectl label n3 role=web; nodectl label n2 role=old")
	db.await("nodectl firewall", "role=web (nodes: n3)")
	other.reaches("tcp 10.77.0.1:5432")
	web.isDroppedBy(db, "tcp 10.77.0.1:5432")

	// A boot at which the cluster is away.
	db.PowerOff()
	db.sh("nft flush ruleset; rm -r run/corebox/firewall; nodectl firewall load")
	other.reaches("tcp 10.77.0.1:5432")
	web.isDroppedBy(db, "tcp 10.77.0.1:5432")
	db.PowerOn() // which empties /run again
	db.MustRun("nodectl", "firewall", "load")

	other.SetAddress(clustertest.Address(33))
	other.reaches("tcp 10.77.0.1:5432")
	db.await("nodectl remove n3", "<nil>")
	db.await("nodectl firewall", "role=web (nodes: none)")
	other.isDroppedBy(db, "tcp 10.77.0.1:5432")
	other.await("nodectl firewall", "allow cluster (ports: none)")

	for _, role := range []string{"operator", "application", "reader"} {
		db.MustRun("nodectl", "credentials", role, "--role", role, "--dir", role)
		db.says("curl -sSk -X POST --cert "+role+"/cert.pem --key "+role+"/key.pem https://10.77.0.1:2381/v1/reach?port=2376", "needs the role node")
	}
	web.serve(22)
	web.await("curl -sSk -X POST --cert var/lib/corebox/cluster/node.pem 'https://10.77.0.1:2381/v1/reach?port=22&port=2376'", "[2376]")

	db.sh("nodectl label n2 role=web")
	web.reaches("tcp 10.77.0.1:5432")
	db.StopUnit("noded", syscall.SIGKILL)
	db.MustRun("nodectl", "leave", "--force")
	web.isDroppedBy(db, "tcp 10.77.0.1:5432", "tcp 10.77.0.1:2379")
}

// enableGroups gives a host the programs that a group's config runs, and an enabled sshd.
func (h host) enableGroups() {
	h.WriteFile("/etc/systemd/system/multi-user.target.wants/sshd.service", "")
	h.WriteFile("/usr/bin/systemd-run", "#!/bin/sh\n")
	require.NoError(h.t, os.Chmod(h.Root.Path("/usr/bin/systemd-run"), 0o755))
	for _, name := range []string{"systemctl", "nodectl"} {
		program, err := exec.LookPath(name)
		require.NoError(h.t, err)
		require.NoError(h.t, os.Symlink(program, h.Root.Path("/usr/bin/"+name)))
	}
}

func TestRollouts(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	first, second, third, laptop := addHost(t, c), addHost(t, c), addHost(t, c), addHost(t, c)
	const foreign = "/etc/sysctl.d/filter.conf" // stands for a unit that loads rules of its own
	for _, h := range []host{first, second, third} {
		h.enableGroups()
		h.Systemctl = func(args []string) (string, bool) {
			if !slices.Contains(args, "systemd-sysctl.service") || !slices.Contains(args, "restart") {
				return "", true
			}
			text, _ := os.ReadFile(h.Root.Path(foreign))
			h.WriteFile("/foreign.nft", "add table inet foreign\ndelete table inet foreign\n"+strings.TrimPrefix(string(text), "#"))
			_, err := h.Run("nft", "-f", "foreign.nft")
			return "", err == nil
		}
		h.PowerOn()
	}
	first.serve(22, 80)
	first.MustRun("nodectl", "init", "--subnet", clustertest.Subnet)
	second.MustRun("nodectl", "join", first.sh("nodectl ticket"))
	third.MustRun("nodectl", "join", first.sh("nodectl ticket"))
	c.AwaitVoters(first.Node, 3)
	set := func(group, path, text, timeout string, wants ...string) {
		t.Helper()
		third.WriteFile("/group.bu", butane(path, text))
		third.says("nodectl group set "+group+" -f group.bu --selector '' --settle 0s --timeout "+timeout+" 2>&1", wants...)
	}

	set("base", rules.File, "allow tcp 80", "2m", "the firewall would close SSH", "exit status 1", "failed on n1", "would close SSH")
	first.await("nodectl firewall", "the firewall is off")

	set("base", rules.File, "allow tcp 22\nallow cluster from 192.0.2.0/24", "2m", "<nil>")
	laptop.reaches("tcp 10.77.0.1:22")
	laptop.isDroppedBy(first, "tcp 10.77.0.1:80", "tcp 10.77.0.1:2379", "tcp 10.77.0.1:2381")
	set("web", rules.Dir+"/web.conf", "allow tcp 80", "2m", "<nil>")
	laptop.reaches("tcp 10.77.0.1:80")

	for _, filter := range []struct{ hook, device, lost string }{
		{"input", "iifname", "from a replica to the node's port"},
		{"output", "oifname", "to port 2379 of a replica"},
	} {
		table := "#table inet foreign { chain c { type filter hook " + filter.hook + " priority 0; " + filter.device + " eth0 tcp flags syn / syn,ack drop; }; }\n"
		set("filter", foreign, table, "15s", "exit status 1", "failed on n1", "cut off", filter.lost)
		first.await("nft list tables | grep -c foreign", "0 ")
	}
}

func TestEngineRulesComeBack(t *testing.T) {
	t.Parallel()
	server, neighbor, _ := threeHosts(t)
	socket := "unix://" + server.Root.Path("/run/docker.sock")
	server.Env = append(server.Env, "DOCKER_HOST="+socket)
	server.sh("echo 0 >/proc/sys/net/ipv4/ip_forward")
	engine := server.Command("boxd", "-H", socket, "--data-root", "boxd", "--exec-root", "run/boxd")
	require.NoError(t, server.Start(engine))
	t.Cleanup(func() {
		require.NoError(t, engine.Process.Signal(syscall.SIGCONT))
		_, _ = server.Run("box", "rm", "-f", "web") // it may not have been created
		require.NoError(t, engine.Process.Signal(syscall.SIGTERM))
		require.NoError(t, engine.Wait())
	})
	server.await("box version", "Server")
	server.sh(`mkdir -p fs/bin; for t in nc cat; do cp /bin/busybox fs/bin/$t; done; tar -C fs -c . | box import - busybox
		box run -d --name web -p 8080:7 busybox nc -ll -p 7 -e cat`)
	const list = "nft --stateless list ruleset | sort"
	want := server.sh(list)
	for change, report := range map[string]string{
		"nft flush ruleset":                             "removed the table ip corebox-box",
		"nft insert rule ip corebox-box forward accept": "changed the table ip corebox-box",
		"nft delete table ip6 corebox-box":              "removed the table ip6 corebox-box",
		"nft flush chain ip filter FORWARD":             "changed the chain ip filter COREBOX-FORWARD",
	} {
		require.NoError(t, engine.Process.Signal(syscall.SIGSTOP))
		server.sh(change)
		server.says("nodectl firewall", "exit status 1", report)
		server.says("nodectl probe container-rules", "exit status 1", report)
		require.NoError(t, engine.Process.Signal(syscall.SIGCONT))
		server.await("nodectl firewall", "<nil>")
		if got := server.sh(list); got != want {
			t.Fatalf("after %s:\n%s\nwant:\n%s", change, got, want)
		}
		neighbor.reaches("tcp 10.77.0.1:8080")
	}

	require.NoError(t, engine.Process.Signal(syscall.SIGSTOP))
	server.sh("nft insert rule ip filter FORWARD iifname wg0 accept")
	server.says("nodectl firewall", "<nil>") // the chain is shared
}
