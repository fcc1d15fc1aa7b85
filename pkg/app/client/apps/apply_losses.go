package apps

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// askForLosses has each node plan all its next configs together. It adds the logins that go to the summary, and returns
// a line for each lock-out. A commit needs consent for those: nobody is logged in then, so the node's own guard protects nobody.
func (a *DirectoryChange) askForLosses(ctx context.Context, effects *catalog.Effects) (risks []string) {
	groups := a.client.groups()
	var nodes []registry.Node
	for _, name := range slices.Sorted(maps.Keys(effects.Configs)) {
		if _, isUp := groups.Live[name]; isUp && len(effects.Configs[name]) > 0 && !groups.IsDeployer() {
			nodes = append(nodes, groups.Nodes[name])
		}
	}
	configsOf := func(node string) nodeapi.Payload[map[string][]byte] {
		return nodeapi.Payload[map[string][]byte]{Body: effects.Configs[node]}
	}
	var lockouts, unknown plan.NodeSentences
	for _, response := range nodeapi.Losses.AskEach(ctx, a.client.Nodes, nodes, nodeapi.SurveyTimeout, configsOf) {
		if response.Err != nil {
			unknown.Addf(response.Node, "cannot ask who would lose access there: %v", response.Err)
		}
		for _, lost := range response.Values {
			var gone plan.Contents
			for _, l := range lost.Logins {
				gone.Logins = append(gone.Logins, l.Describe())
			}
			effects.Add([]string{response.Node}, gone, plan.Contents{})
			for _, how := range plan.Lockouts(lost) {
				lockouts.Addf(response.Node, "this %s", how)
				a.needLockoutConsent(response.Node, slices.Sorted(maps.Keys(effects.Configs[response.Node])), how)
			}
		}
	}
	a.client.warnEach(unknown.Lines())
	return lockouts.Lines()
}

func (a *DirectoryChange) needLockoutConsent(node string, groups []string, how string) {
	if !gitsource.IsCommitAuthor(a.client.Author) {
		return
	}
	isKnown := slices.ContainsFunc(a.lockouts, func(c MissingConsent) bool { return c.ID == how })
	if !isKnown { // the ID leaves out the nodes and the groups, which are fewer when a commit is resumed
		text := "this " + how + ", as on " + node
		a.lockouts = append(a.lockouts, MissingConsent{ID: how, Group: strings.Join(groups, ", "), File: a.dir.Files[groups[0]], Text: text, summary: how})
	}
}
