package firewall_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const (
	ourTable  = "inet corebox-firewall"
	listRules = "nft --stateless list table " + ourTable
	sshRules  = "allow tcp 22 from 10.77.0.2 10.9.0.0/16"
)

func foreignChanges() []string {
	const lastRule = "$(nft -a list table " + ourTable + " | sed -n 's/.*drop everything.*handle //p')"
	return []string{
		"flush ruleset",
		"flush table " + ourTable,
		"add table " + ourTable + " '{ flags dormant; }'",
		"insert rule " + ourTable + " rules accept",
		"delete rule " + ourTable + " rules handle " + lastRule,
		"replace rule " + ourTable + " rules handle " + lastRule + " counter accept",
		"add chain " + ourTable + " input '{ policy drop; }'",
		"add element " + ourTable + " rule1_ipv4 '{ 10.77.0.3 }'",
		"add element " + ourTable + " cluster_ports '{ 80 }'",
		"flush set " + ourTable + " icmp_types",
	}
}

func TestEveryForeignChangeIsReported(t *testing.T) {
	t.Parallel()
	server := addHost(t, clustertest.New(t))
	server.load(sshRules)
	want := server.sh(listRules)
	for _, change := range foreignChanges() {
		server.sh("nft " + change)
		if server.status().Problem == "" {
			t.Errorf("no problem is reported after nft %s", change)
		}
		// noded's update must not make the change ours.
		require.NoError(t, server.Do(func() error { return firewall.Host{Root: string(server.Root)}.Update(nil) }))
		if got, problem := server.sh(listRules), server.status().Problem; got != want || problem != "" {
			t.Fatalf("after nft %s and an update: %s\n%s", change, problem, got)
		}
	}
}

func TestTableComesBack(t *testing.T) {
	t.Parallel()
	server, friend, stranger := threeHosts(t)
	server.serve(22)
	server.load(sshRules)
	keeper := server.Command("sh", "-c", "exec nodectl firewall keep 2>log")
	require.NoError(t, server.Start(keeper))
	t.Cleanup(func() {
		require.NoError(t, keeper.Process.Kill())
		_ = keeper.Wait() // it was killed
	})
	server.WriteFile(rules.File, "allow all") // an edit that nobody has loaded
	for _, change := range []string{"flush ruleset", "insert rule " + ourTable + " rules accept"} {
		server.sh("nft " + change)
		server.await(listRules+" | grep -c -e 'drop everything' -e '^\t*accept$'", "1 <nil>")
		stranger.isDroppedBy(server, "tcp 10.77.0.1:22")
		friend.reaches("tcp 10.77.0.1:22")
	}
	server.says("cat log", "removed the table "+ourTable, "changed the table "+ourTable)

	// Neither packets nor other tables count as a change.
	server.WriteFile(rules.File, sshRules)
	server.sh("nft add table inet other; nft add chain inet other rules")
	server.says("nodectl firewall >/dev/null && wc -l <log", "2 <nil>")
}
