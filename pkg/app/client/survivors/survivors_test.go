package survivors

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func node(number int) registry.Node {
	name := fmt.Sprint("n", number)
	return registry.Node{Name: name, ID: "id of " + name, Address: netip.MustParseAddr(fmt.Sprint("192.0.2.", number))}
}

func loginTo(number int) Login {
	return Login{Address: fmt.Sprint("ssh://n", number), Node: node(number)}
}

func TestWhoMayRegainTheQuorum(t *testing.T) {
	const voter, learner, watcher = overview.Voter, overview.Learner, overview.Watcher
	for want, c := range map[string]struct {
		roles  []overview.StoreRole // the first is lost
		logins Logins
	}{
		"":                    {[]overview.StoreRole{voter, learner, watcher}, Logins{loginTo(2)}},
		"install --restore":   {[]overview.StoreRole{voter, watcher}, Logins{loginTo(2)}},
		"no SSH login to n3":  {[]overview.StoreRole{voter, voter, learner}, Logins{loginTo(2)}},
		"no SSH login to n2":  {[]overview.StoreRole{voter, learner}, Logins{{Node: registry.Node{Name: "n2", ID: "of another cluster"}}}},
		"has enough voters":   {[]overview.StoreRole{voter, voter, voter}, Logins{loginTo(2), loginTo(3)}},
		"voters without n1; ": {[]overview.StoreRole{learner, voter}, Logins{loginTo(2)}},
	} {
		var nodes []overview.Node
		for at, role := range c.roles {
			n := overview.Node{Entry: registry.Entry{Node: node(at + 1)}, Store: role}
			n.Replica = role != watcher
			nodes = append(nodes, n)
		}
		replicas, err := Replicas(nodes, node(1), c.logins)
		if want != "" {
			require.ErrorContains(t, err, want)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []Replica{{Node: nodes[1].Node, Login: loginTo(2)}}, replicas)
	}
}

func TestTheTermCountsBeforeTheIndex(t *testing.T) {
	all := []Replica{{Term: 2, Index: 90}, {Term: 3, Index: 50}, {Term: 3, Index: 60}, {Term: 1, Index: 99}}
	require.Equal(t, all[2], Newest(all))
}

func TestTheContextLosesOnlyTheLostNode(t *testing.T) {
	silent := func(address string) Login { return Login{Address: address, Failure: errors.New("no route")} }
	for name, c := range map[string]struct {
		logins        Logins
		present, want []string
		isAnotherDown bool
	}{
		"its only address":   {logins: Logins{silent("ssh://n1"), loginTo(2)}, present: []string{"ssh://n1"}, want: []string{"ssh://n2"}},
		"an alias":           {logins: Logins{silent("ssh://prod"), loginTo(2)}, present: []string{"ssh://prod", "ssh://n2"}, want: []string{"ssh://n2"}},
		"another's, perhaps": {logins: Logins{silent("ssh://prod"), loginTo(2)}, present: []string{"ssh://prod"}, want: []string{"ssh://n2", "ssh://prod"}, isAnotherDown: true},
		"another's":          {logins: Logins{silent("ssh://n1"), silent("ssh://vpn"), loginTo(2)}, present: []string{"ssh://n1", "ssh://vpn", "ssh://n2"}, want: []string{"ssh://vpn", "ssh://n2"}},
		"without SSH":        {present: []string{"192.0.2.1", "192.0.2.2"}, want: []string{"192.0.2.2"}},
		"the successor's":    {logins: Logins{silent("ssh://n1"), loginTo(2), loginTo(3)}, present: []string{"ssh://n1", "ssh://n2"}, want: []string{"ssh://n3", "ssh://n2"}},
		"now the successor":  {logins: Logins{{Address: "ssh://n1", Node: node(3)}}, present: []string{"ssh://n1"}, want: []string{"ssh://n1"}},
	} {
		got := c.logins.Addresses(c.present, node(1), node(3), []registry.Node{node(2), node(3)}, c.isAnotherDown)
		require.Equal(t, c.want, got, name)
	}
}

func TestALoginToTheLostNodeIsASignOfLife(t *testing.T) {
	s := Survey{lost: registry.Node{Name: "n1", ID: "lost"}}
	s.logins = Logins{{Address: "core@successor", Node: registry.Node{Name: "n1", ID: "other"}}, {Address: "core@alias", Node: s.lost}}
	require.Equal(t, []string{"it responds at core@alias"}, s.signsOfLife(t.Context(), nil, nil))
}
