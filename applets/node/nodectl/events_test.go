//go:build !client

package nodectl

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/events"
)

// A verb that reaches a cluster must say here where its event comes from. Add a new one only after you have seen that event.
func TestEveryVerbOfAClusterHasItsEvent(t *testing.T) {
	bySource := map[string]string{
		"it writes a key that is no bookkeeping": "label, admit, remove, notify, drain, undrain, promote, demote, settings, ticket, credentials, " +
			"ca rotate, ca retire, logins revoke, logins unrevoke, replace, apply, secret set, secret delete, " +
			"group set, group pause, group resume, group promote, group rollback, group delete, group rename, group move, group restore, " +
			"kubernetes enable, kubernetes upgrade, kubernetes renew, kubernetes remove, kubernetes disable, " +
			"install, upgrade-timer, netboot serve, netboot forget",
		"it names its event":  "unlock, group run-job, kubernetes kubeconfig, follow",
		"the node records it": "exec, run, restart, reboot, upgrade",
		"it changes no cluster": "netboot approve, nodes, events, problems, logins, volume-key, dashboard, services, render, locks, ps, logs, secret list, kubernetes status, " +
			"group diff, group list, group status, group show, group history, group backup, group snapshots",
	}
	listed := strings.Split(strings.Join(slices.Collect(maps.Values(bySource)), ", "), ", ")
	for _, verb := range verbsOfACluster("", newApp(&cli.Call{}, nil).Commands) {
		if !slices.Contains(listed, verb) {
			t.Errorf("nodectl %s: see that it has an event, and list it", verb)
		}
	}
}

func verbsOfACluster(parent string, commands []*ucli.Command) (verbs []string) {
	for _, command := range commands {
		verbs = append(verbs, verbsOfACluster(parent+command.Name+" ", command.Subcommands)...)
		if slices.ContainsFunc(command.Flags, func(f ucli.Flag) bool { return f.Names()[0] == "context" }) {
			verbs = append(verbs, parent+command.Name)
		}
	}
	return verbs
}

func TestTheTableOfEventsFitsAndKeepsItsColumns(t *testing.T) {
	at := time.Date(2027, 1, 9, 10, 0, 5, 0, time.UTC)
	table := newEventTable(false, true)
	require.Equal(t, `TIME                 AUTHOR  VERB   TARGET          RESULT   DETAIL
2027-01-09 10:00:05  dana    label  node/n1         ok       zone=a
2027-01-09 10:00:05  ci      exec   group/shop/web  started  on n2: sh
`, table.add([]events.Event{
		{Time: at, Author: "dana", Verb: "label", Target: "node/n1", Result: events.OK, Detail: "zone=a"},
		{Time: at, Author: "ci", Verb: "exec", Target: "group/shop/web", Result: events.Started, Detail: "sh", Node: "n2"},
	}, time.UTC))
	require.Empty(t, table.add(nil, time.UTC))
	require.Equal(t, "2027-01-09 10:00:05  a       b      node/n2         ok       -\n",
		table.add([]events.Event{{Time: at, Author: "a", Verb: "b", Target: "node/n2", Result: events.OK, Node: "n2"}}, time.UTC))

	long := events.Event{Time: at, Author: "core@web-001", Verb: "logins revoke", Target: "ssh-key/" + strings.Repeat("a", 64), Detail: strings.Repeat("é ", 90)}
	for line := range strings.Lines(table.add([]events.Event{long}, time.UTC)) {
		require.LessOrEqual(t, len([]rune(line)), columns.Width+1, line)
	}
}

func TestALongDetailOfAnEventIsNotWrappedNarrowly(t *testing.T) {
	const detail = "3 is on 1 of 3 nodes; the canaries (node1) must stay healthy for 1m40s"
	some := []events.Event{{Author: "cluster", Verb: "upgrade --rollback", Target: "token/cc0550d326b9d325", Result: events.Started, Detail: detail}}
	const row = "0001-01-01 00:00:00  cluster  upgrade --rollback  token/cc0550d326b9d325  started"
	_, piped, _ := strings.Cut(newEventTable(false, false).add(some, time.UTC), "DETAIL\n")
	require.Equal(t, row+"  "+detail+"\n", piped)
	_, shown, _ := strings.Cut(newEventTable(false, true).add(some, time.UTC), "RESULT\n")
	require.Equal(t, row+"\n  detail: "+detail+"\n", shown)
}

func TestAVerbThatNoEventHasIsNoticed(t *testing.T) {
	all := []events.Event{{Verb: "exec"}, {Verb: "secret set"}}
	for verb, want := range map[string]bool{"": false, "exec": false, "secret": false, "exce": true} {
		require.Equal(t, want, eventQuery{Filter: events.Filter{Verb: verb, Author: "nobody"}}.hasUnknownVerb(all), verb)
	}
}
