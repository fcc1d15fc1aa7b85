package apps

import (
	"context"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

// A node's own guard against a lock-out protects the sessions that are open, and a directory may be applied without any.
// So each node plans all its next configs together, and a lock-out needs consent.

// nextConfigs has the texts that each node gets, by node and group.
type nextConfigs map[string]map[string][]byte

// only keeps some nodes, and of their texts those of some groups.
func (all nextConfigs) only(nodes, groups []string) nextConfigs {
	kept := nextConfigs{}
	for _, node := range nodes {
		texts := maps.Clone(all[node])
		maps.DeleteFunc(texts, func(group string, _ []byte) bool { return !slices.Contains(groups, group) })
		if len(texts) > 0 {
			kept[node] = texts
		}
	}
	return kept
}

// askForLosses leaves out the nodes that are down or do not respond.
func (a *DirectoryChange) askForLosses(ctx context.Context, configs nextConfigs) map[string]nodeplan.Losses {
	groups := a.client.groups()
	var nodes []registry.Node
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if _, isUp := groups.Live[name]; isUp && len(configs[name]) > 0 && !groups.IsDeployer() {
			nodes = append(nodes, groups.Nodes[name])
		}
	}
	configsOf := func(node string) nodeapi.Payload[map[string][]byte] {
		return nodeapi.Payload[map[string][]byte]{Body: configs[node]}
	}
	losses := map[string]nodeplan.Losses{}
	var unknown plan.NodeSentences
	for _, response := range nodeapi.Losses.AskEach(ctx, a.client.Nodes, nodes, nodeapi.SurveyTimeout, configsOf) {
		if response.Err != nil {
			unknown.Addf(response.Node, "cannot ask who would lose access there, so it checks that itself: %v", response.Err)
		}
		for _, lost := range response.Values {
			losses[response.Node] = lost
		}
	}
	a.client.warnEach(unknown.Lines())
	return losses
}

// findLockouts adds the logins that go to the summary, and returns a line for each lock-out.
func (a *DirectoryChange) findLockouts(ctx context.Context, effects *catalog.Effects) []string {
	losses := a.askForLosses(ctx, effects.Configs)
	var lines plan.NodeSentences
	var lockedOut []string
	for _, node := range slices.Sorted(maps.Keys(losses)) {
		var gone plan.Contents
		for _, l := range losses[node].Logins {
			gone.Logins = append(gone.Logins, l.Describe())
		}
		effects.Add([]string{node}, gone, plan.Contents{})
		for _, how := range losses[node].Lockouts() {
			lines.Addf(node, "this %s", how)
			lockedOut = lists.AppendNew(lockedOut, node)
		}
	}
	a.noteUnchecked(losses)
	a.noteDependent(ctx, effects.Configs, losses)
	a.findLaterLockouts(ctx, effects.Configs, losses, &lines)
	a.blameLockouts(ctx, effects.Configs, lockedOut, losses)
	return lines.Lines()
}

// findLaterLockouts finds those that come about only with a revision which is still on its way, as during a pause or a soak.
func (a *DirectoryChange) findLaterLockouts(ctx context.Context, configs nextConfigs, known map[string]nodeplan.Losses, lines *plan.NodeSentences) {
	earlier, both := nextConfigs{}, nextConfigs{}
	for node := range known {
		texts := a.client.groups().ConfigsOnTheirWay(ctx, node)
		maps.DeleteFunc(texts, func(group string, _ []byte) bool { return slices.Contains(namesOf(a.drafts()), group) })
		if len(texts) > 0 {
			earlier[node], both[node] = texts, maps.Clone(texts)
			maps.Copy(both[node], configs[node])
		}
	}
	ofEarlier, ofBoth := a.askForLosses(ctx, earlier), a.askForLosses(ctx, both)
	for _, node := range slices.Sorted(maps.Keys(ofBoth)) {
		for _, how := range ofBoth[node].Lockouts() {
			if slices.Contains(slices.Concat(known[node].Lockouts(), ofEarlier[node].Lockouts()), how) {
				continue
			}
			text := "with the unfinished rollout of " + rollout.Some(slices.Sorted(maps.Keys(earlier[node]))) + ", this " + how
			lines.Addf(node, "%s", text)
			for group := range configs[node] {
				a.need(a.consentTo(group, how, text+", as on "+node, how))
			}
		}
	}
}

// noteDependent has a node check a step itself if that replaces a config and is safe only with another step, which may fail or wait.
func (a *DirectoryChange) noteDependent(ctx context.Context, configs nextConfigs, ofAll map[string]nodeplan.Losses) {
	for _, step := range a.dir.Steps {
		names := namesOf(step)
		alone := configs.only(slices.Collect(maps.Keys(ofAll)), names)
		maps.DeleteFunc(alone, func(node string, texts map[string][]byte) bool {
			replaces := slices.ContainsFunc(names, func(group string) bool { return !a.client.groups().Progress[node].Held[group].IsZero() })
			return !replaces || len(texts) == len(configs[node]) || len(ofAll[node].Lockouts()) > 0
		})
		losses := a.askForLosses(ctx, alone)
		for _, node := range slices.Sorted(maps.Keys(alone)) {
			if lost, hasAnswered := losses[node]; hasAnswered && len(lost.Lockouts()) == 0 {
				continue
			}
			for group := range alone[node] {
				a.unchecked[group] = lists.AppendNew(a.unchecked[group], node)
			}
		}
	}
}

// noteUnchecked also counts a node that is held back, which gets the config later.
func (a *DirectoryChange) noteUnchecked(losses map[string]nodeplan.Losses) {
	groups := a.client.groups()
	for _, d := range a.drafts() {
		for _, node := range slices.Sorted(maps.Keys(groups.Nodes)) {
			_, hasAnswered := losses[node]
			changes := groups.Progress[node].Held[d.Group] != d.For(groups.Nodes[node].Labels)
			isChecked := hasAnswered && !slices.Contains(d.Strategy.Hold, node)
			if changes && !isChecked && !a.isProject(d) {
				a.unchecked[d.Group] = append(a.unchecked[d.Group], node)
			}
		}
	}
}

// isProject is also true for the deletion of one.
func (a *DirectoryChange) isProject(d catalog.Draft) bool {
	return len(d.Services) > 0 || d.Text == nil && len(a.client.groups().InEffect(d.Group).Services) > 0
}

// blameLockouts gives the risks to the steps that lock out alone. The other steps get those that remain without them.
func (a *DirectoryChange) blameLockouts(ctx context.Context, configs nextConfigs, nodes []string, ofAll map[string]nodeplan.Losses) {
	var all, others []string
	var steps [][]string
	for _, step := range a.dir.Steps {
		if names := namesOf(step); len(configs.only(nodes, names)) > 0 {
			steps, all = append(steps, names), append(all, names...)
		}
	}
	for _, names := range steps {
		alone := configs.only(nodes, names)
		if len(steps) == 1 || !a.needConsentToLosses(alone, a.askForLosses(ctx, alone)) {
			others = append(others, names...)
		}
	}
	rest := configs.only(nodes, others)
	if len(others) < len(all) {
		maps.Copy(ofAll, a.askForLosses(ctx, rest)) // a node that has gone silent keeps its first answer
	}
	a.needConsentToLosses(rest, ofAll)
}

func namesOf(step []catalog.Draft) []string {
	return lists.Map(step, func(d catalog.Draft) string { return d.Group })
}

// needConsentToLosses reports whether there is any lock-out. Its ID leaves out the nodes, which are fewer when a commit is resumed.
func (a *DirectoryChange) needConsentToLosses(configs nextConfigs, losses map[string]nodeplan.Losses) (hasAny bool) {
	for _, node := range slices.Sorted(maps.Keys(configs)) {
		for _, how := range losses[node].Lockouts() {
			for group := range configs[node] {
				a.need(a.consentTo(group, how, "this "+how+", as on "+node, how))
			}
			hasAny = true
		}
	}
	return hasAny
}

// uncheckedOf returns what a revision asks of the nodes that were not checked. It comes AFTER the group has got its consent.
func (a *DirectoryChange) uncheckedOf(group string) rollout.Unchecked {
	if len(a.unchecked[group]) == 0 || a.request.Yes {
		return rollout.Unchecked{}
	}
	agreed := lists.Map(a.risks[group], func(risk MissingConsent) string { return rollout.Digest([]byte(risk.ID)) })
	return rollout.Unchecked{Nodes: a.unchecked[group], Agreed: agreed}
}
