package apps

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the steps of `nodectl replace` that concern labels and the proxy.

// A Replacement asks that one node take over from another.
type Replacement struct {
	Old, New string
	// IsPending says that New is no node yet, but a server to install.
	IsPending bool
	// SkipsDNS says that no domain leads to Old any more. Otherwise the command waits for that, for up to DNSPatience.
	SkipsDNS    bool
	DNSPatience time.Duration
	// GivenUp has APPLICATION or APPLICATION/SERVICE for the data that may be left: what no backup has of a lost node, and
	// otherwise what is in no mount.
	GivenUp []string
	// WithoutDisks are the mount points of a lost node that its successor does without.
	WithoutDisks []string
	DryRun, Yes  bool
	// Inspect asks the engine of a node that is up.
	Inspect func(context.Context, registry.Node) (succession.Contents, error)
}

// PlanReplacement reads the facts for an old node that runs. It prints nothing, and fails with the plan's refusal.
func (c *Client) PlanReplacement(ctx context.Context, r Replacement) (*Procedure, error) {
	p := &Procedure{client: c, request: r}
	if err := p.planReplacement(ctx); err != nil {
		return nil, err
	}
	return p, p.Plan.Refusal
}

func (p *Procedure) planReplacement(ctx context.Context) (err error) {
	p.facts, err = p.client.readSuccession(ctx, p.request)
	if err != nil {
		return err
	}
	p.Old, p.New, p.Plan = p.facts.Old.Node, p.facts.New.Node, succession.Make(p.facts)
	p.journal = p.facts.Journal
	return nil
}

// Demand returns what the new node needs.
func (p *Procedure) Demand() succession.Capacity { return p.Plan.Demand(p.facts) }

// Propose shows the plan of a replacement, and fails unless it may run. Nothing has changed when it returns.
func (p *Procedure) Propose(ctx context.Context) error {
	p.client.sayEach("", p.Plan.Lines())
	if p.Plan.Refusal != nil {
		return p.Plan.Refusal
	}
	if err := p.previewMoves(ctx); err != nil {
		return err
	}
	if p.request.DryRun {
		p.previewDNS(ctx)
	}
	if p.request.DryRun || p.request.Yes {
		return nil
	}
	return p.Plan.Consent().Obtain(p.client.Ask)
}

// copyLabels grants only what an operator has granted the old node, because only such labels give a node secrets.
func (p *Procedure) copyLabels(ctx context.Context, step succession.Step) error {
	edit := func(n *registry.Node) error {
		labels := registry.Labels{}
		maps.Copy(labels, n.Labels)
		maps.Copy(labels, step.Labels)
		n.Labels = labels
		return n.Grant(step.Granted, nil)
	}
	if err := p.client.runner().Relabel(ctx, edit, p.request.New); err != nil {
		return err
	}
	if p.Plan.Command == succession.ReplaceLost { // each application waits for its own rollout
		return nil
	}
	return p.awaitGroups(ctx)
}

// awaitGroups waits while either node gets or loses a group. The next plan names the groups that the new node lacks.
func (p *Procedure) awaitGroups(ctx context.Context) error {
	isBusy := func(group rollout.Status) bool {
		return slices.ContainsFunc(group.Members, func(m rollout.Member) bool {
			return (m.Node == p.request.New || m.Node == p.request.Old) && !m.Down && (m.Standing == rollout.Waiting || m.Standing == rollout.Applying)
		})
	}
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); {
		groups, err := records.ListCurrent(ctx, p.client.Store)
		if err != nil || !slices.ContainsFunc(groups, isBusy) {
			return err
		}
		if !clock.Sleep(ctx, time.Second) {
			break
		}
	}
	return ctx.Err()
}

func (p *Procedure) promote(ctx context.Context) error {
	if err := p.client.runner().Promote(ctx, p.request.New, &p.journal); err != nil {
		return err
	}
	return p.awaitGroups(ctx) // which may select the replicas
}

func (p *Procedure) shareProxy(ctx context.Context) error {
	label := registry.Labels{succession.ProxyLabel: p.request.Old}
	both, err := rollout.ParseSelector(label.String())
	if err != nil {
		return err
	}
	grant := func(n *registry.Node) error { return n.Grant(label, nil) }
	if err := p.client.runner().Relabel(ctx, grant, p.request.Old, p.request.New); err != nil {
		return err
	}
	if p.facts.Group(project.ProxyGroup).OnlyNode == "" { // an earlier command has set the selector
		return p.awaitGroups(ctx)
	}
	return p.do(ctx, plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Proxy: plan.ProxyOptions{Selector: &both}})
}

func (p *Procedure) dropLabel(ctx context.Context) error {
	drop := func(n *registry.Node) error { return n.Grant(nil, []string{succession.ProxyLabel}) }
	return p.client.runner().Relabel(ctx, drop, p.facts.Labelled...)
}
