package apps

import (
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

// A NodeDrift is one way in which a node differs from a group's config.
type NodeDrift struct {
	Node string `json:"node"`
	nodeplan.Drift
}

// A DriftReport is what the nodes that have the configs of some groups say about their drift.
type DriftReport struct {
	Drift []NodeDrift
	// Unknown has a sentence for each reason why nodes could not be asked.
	Unknown []string

	nodes []registry.Node
	held  map[string][]string // by group, the nodes that are held back
}

// IsRepairable reports whether a node has drifted from a group, and is not held back.
func (r DriftReport) IsRepairable(group string) bool {
	return slices.ContainsFunc(r.nodes, func(n registry.Node) bool { return r.needsTurn(n.Name, group) })
}

func (r DriftReport) needsTurn(node, group string) bool {
	return r.Has(node, group) && !slices.Contains(r.held[group], node)
}

// Lines describes the drift from one group.
func (r DriftReport) Lines(group string) []string {
	var s plan.NodeSentences
	for _, d := range r.Drift {
		if d.Group == group {
			s.Addf(d.Node, "%s", d.Drift)
		}
	}
	return s.Lines()
}

// Has reports whether a node has drifted from a group.
func (r DriftReport) Has(node, group string) bool {
	return slices.ContainsFunc(r.Drift, func(d NodeDrift) bool { return d.Node == node && d.Group == group })
}

// Drift asks the nodes that are up and have the revision in effect. It leaves out Compose projects, which the nodes repair themselves.
func (c *Client) Drift(ctx context.Context, groups ...string) (r DriftReport, err error) {
	statuses, err := records.List(ctx, c.Store)
	if err != nil {
		return r, err
	}
	statuses = slices.DeleteFunc(statuses, func(s rollout.Status) bool { return !slices.Contains(groups, s.Name) || len(s.Goal().Services) > 0 })
	r.held = map[string][]string{}
	for _, s := range statuses {
		r.held[s.Name] = s.Target.Strategy.Hold
	}
	isCurrent := func(node, group string) bool {
		return slices.ContainsFunc(statuses, func(s rollout.Status) bool {
			at := slices.IndexFunc(s.Members, func(m rollout.Member) bool { return m.Node == node })
			return (group == "" || s.Name == group) && at >= 0 && s.Members[at].Standing == rollout.Current && !s.Members[at].Down
		})
	}
	entries, _, err := registry.List(ctx, c.Store, keyspace.Stale())
	if err != nil {
		return r, err
	}
	for _, e := range entries {
		if isCurrent(e.Name, "") {
			r.nodes = append(r.nodes, e.Node)
		}
	}
	if len(r.nodes) > 0 && !c.mayAskNodes() {
		return DriftReport{Unknown: []string{"drift is not shown, because only an operator or the group's deployer can ask the nodes"}}, nil
	}
	var unknown plan.NodeSentences
	for _, response := range nodeapi.Drift.Ask(ctx, c.Nodes, r.nodes, nodeapi.SurveyTimeout, nodeapi.DriftQuery{Groups: groups}) {
		if response.Err != nil {
			unknown.Addf(response.Node, "cannot ask for drift: %v", response.Err)
		}
		for _, d := range response.Values {
			if isCurrent(response.Node, d.Group) {
				r.Drift = append(r.Drift, NodeDrift{response.Node, d})
			}
		}
	}
	r.Unknown = unknown.Lines()
	return r, nil
}

func (c *Client) mayAskNodes() bool {
	cert, err := c.Access.Certificate()
	return err == nil && (pki.HasRole(cert.Leaf, layout.Operator) || pki.HasRole(cert.Leaf, layout.Deployer))
}

// askForRepair returns the nodes that it has asked to apply a group's config again, and what has failed.
func (c *Client) askForRepair(ctx context.Context, group string, r DriftReport) (nodes []registry.Node, failures plan.NodeSentences) {
	nodes = slices.DeleteFunc(slices.Clone(r.nodes), func(n registry.Node) bool { return !r.needsTurn(n.Name, group) })
	for _, response := range nodeapi.Reapply.Ask(ctx, c.Nodes, nodes, nodeapi.SurveyTimeout, nodeapi.Group{Name: group}) {
		if response.Err != nil {
			failures.Addf(response.Node, "%v", response.Err)
		}
	}
	return nodes, failures
}

// RepairDrift has the nodes that have drifted from a group apply its config again, in turns as in a rollout. It fails unless
// their drift is then gone. A node that is held back keeps its drift.
func (c *Client) RepairDrift(ctx context.Context, group string, r DriftReport) error {
	nodes, failures := c.askForRepair(ctx, group, r)
	status, err := c.awaitTurns(ctx, group)
	if err != nil {
		return err
	}
	after, err := c.Drift(ctx, group)
	if err != nil {
		return err
	}
	after.Drift = slices.DeleteFunc(after.Drift, func(d NodeDrift) bool { return !after.needsTurn(d.Node, group) })
	for _, n := range nodes {
		isUp := slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return m.Node == n.Name && m.Standing == rollout.Current && !m.Down })
		progress, err := keys.Progress.At(n.Name).Get(ctx, c.Store)
		if err != nil {
			return err
		}
		if f, hasFailed := progress.Failures[group]; hasFailed {
			failures.Addf(n.Name, "%s", f.Reason)
		} else if !isUp {
			failures.Addf(n.Name, "it has not applied the config yet")
		}
	}
	if left := slices.Concat(failures.Lines(), after.Lines(group), after.Unknown); len(left) > 0 {
		return plan.Listing("cannot repair all drift", left)
	}
	return nil
}

// awaitTurns returns when a quorum says that no node waits for a turn. A wait alone may read a replica that has not seen the requests yet.
func (c *Client) awaitTurns(ctx context.Context, group string) (rollout.Status, error) {
	for {
		all, err := records.ListCurrent(ctx, c.Store)
		if err != nil {
			return rollout.Status{}, err
		}
		at := slices.IndexFunc(all, func(s rollout.Status) bool { return s.Name == group })
		if at < 0 {
			return rollout.Status{}, records.UnknownError(group)
		}
		if all[at].Settled() {
			return all[at], nil
		}
		lost := func(err error) { c.Warn(fmt.Sprintf("%v; still waiting", err)) }
		if _, err := c.runner().AwaitRollout(ctx, group, all[at].Target.Number, func(rollout.Status) {}, lost); err != nil {
			return all[at], err
		}
	}
}

// ReadDrift is Drift, except that it warns of what it cannot find out.
func (c *Client) ReadDrift(ctx context.Context, groups ...string) DriftReport {
	report, err := c.Drift(ctx, groups...)
	if err != nil {
		c.Warn(fmt.Sprintf("cannot ask the nodes for drift: %v", err))
	}
	c.warnEach(report.Unknown)
	c.warnOfStrays(ctx, report.nodes, groups)
	return report
}

// warnOfStrays names the firewall files and the administrators that no config has. Nothing repairs those.
func (c *Client) warnOfStrays(ctx context.Context, nodes []registry.Node, groups []string) {
	var strays plan.NodeSentences
	for _, response := range nodeapi.Strays.Ask(ctx, c.Nodes, nodes, nodeapi.SurveyTimeout, nodeapi.DriftQuery{Groups: groups}) {
		for _, stray := range response.Values { // Drift has reported a node that cannot be asked
			strays.Addf(response.Node, "%s, and is in no config; remove it there, or add it to a group", stray)
		}
	}
	c.warnEach(strays.Lines())
}

// ShowDrift returns those among some groups that have any.
func (c *Client) ShowDrift(report DriftReport, groups ...string) (drifting []string) {
	for _, group := range groups {
		lines := report.Lines(group)
		c.sayEach(group+": drift on ", lines)
		if len(lines) > 0 {
			drifting = append(drifting, group)
		}
	}
	return drifting
}
