package apps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// This file takes the steps of `nodectl replace`. The command calls Propose, HandOver and Remove. It installs
// the new node after the first, and changes its own way to the cluster before the last.

// memberPatience is how long a change of the cluster's members may take.
const memberPatience = 2 * time.Minute

// A Replacement asks that one node take over from another.
type Replacement struct {
	Old, New string
	// IsPending says that New is no node yet, but a server to install.
	IsPending bool
	// IsLost says that Old is gone for good.
	IsLost bool
	// SkipsDNS says that no domain leads to Old any more. Otherwise the command waits for that, for up to DNSPatience.
	SkipsDNS    bool
	DNSPatience time.Duration
	DryRun, Yes bool
	// Inspect asks the engine of a node that is up.
	Inspect func(context.Context, registry.Node) (EngineContents, error)
}

type (
	// EngineContents are what a node's engine has.
	EngineContents = succession.Contents
	// An EngineVolume is one of the EngineContents.
	EngineVolume = succession.Volume
	// A Capacity is what a server has, or what applications need.
	Capacity = succession.Capacity
)

// A Succession is a Replacement with its present plan.
type Succession struct {
	Replacement
	// OldNode and NewNode are the records of the two. NewNode has only a name while the replacement IsPending.
	OldNode, NewNode registry.Node

	client *Client
	facts  succession.Facts
	plan   succession.Plan
	told   []string // the domains whose records the operator was asked to change
}

// PlanReplacement reads the facts, and makes the plan. It prints nothing, and fails with the plan's refusal.
func (c *Client) PlanReplacement(ctx context.Context, r Replacement) (*Succession, error) {
	s := &Succession{Replacement: r, client: c}
	return s, s.replan(ctx)
}

func (s *Succession) replan(ctx context.Context) (err error) {
	s.facts, err = s.client.readSuccession(ctx, s.Replacement)
	if err != nil {
		return err
	}
	s.OldNode, s.NewNode, s.plan = s.facts.Old.Node, s.facts.New.Node, succession.Make(s.facts)
	return s.plan.Refusal
}

// Demand returns what the new node needs.
func (s *Succession) Demand() Capacity { return s.plan.Demand(s.facts) }

// Propose shows the plan, and fails unless it may run. Nothing has changed when it returns.
func (s *Succession) Propose(ctx context.Context) error {
	c := s.client
	for i, step := range s.plan.Steps {
		c.Say(fmt.Sprintf("%d. %s", i+1, s.plan.Text(step)))
	}
	for _, note := range s.plan.Notes {
		c.Say("note: " + note)
	}
	for _, reason := range s.plan.Stays {
		c.Say(s.Old + " stays: " + reason)
	}
	if err := s.previewMoves(ctx); err != nil {
		return err
	}
	if s.DryRun {
		s.previewDNS(ctx)
		return nil
	}
	if s.Yes {
		return nil
	}
	return plan.Consent{Asks: true, Risk: "stops applications for a while, and removes " + s.Old}.Obtain(c.Ask)
}

// HandOver takes all steps but the removal, and goes on past an application that fails. It fails unless the old node may go.
func (s *Succession) HandOver(ctx context.Context) error {
	if err := s.settle(ctx); err != nil { // an interrupted command may have left a rollout
		return err
	}
	var failures []error
	hasToldDNS := false
	for _, step := range s.plan.Steps {
		if step.Action == succession.MoveApplications && !hasToldDNS {
			hasToldDNS = true
			s.tellDNSEarly(ctx)
		}
		err := s.prepare(ctx, step)
		if err != nil && (step.Action != succession.MoveApplications || ctx.Err() != nil) {
			return err
		}
		if err != nil {
			s.client.Warn("going on with the other applications")
			failures = append(failures, err)
		}
	}
	if err := s.settle(ctx); err != nil {
		return errors.Join(append(failures, err)...)
	}
	if err := errors.Join(append(failures, s.plan.Obstacles())...); err != nil {
		return err
	}
	for _, step := range s.plan.Steps {
		if err := s.conclude(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// settle plans again when the rollouts on both nodes have ended.
func (s *Succession) settle(ctx context.Context) error {
	if err := s.awaitGroups(ctx); err != nil {
		return err
	}
	return s.replan(ctx)
}

// prepare takes a step that gives the new node something.
func (s *Succession) prepare(ctx context.Context, step succession.Step) error {
	switch step.Action {
	case succession.CopyLabels:
		s.announce(step)
		return s.copyLabels(ctx, step)
	case succession.Promote:
		s.announce(step)
		return s.promote(ctx)
	case succession.ShareProxy:
		s.announce(step)
		return s.shareProxy(ctx)
	case succession.MoveApplications:
		s.announce(step)
		return s.moveTogether(ctx, step.Moves)
	}
	return nil
}

// conclude takes a step that is only for an old node without services and data.
func (s *Succession) conclude(ctx context.Context, step succession.Step) error {
	switch step.Action {
	case succession.AwaitDNS:
		return s.awaitDNS(ctx)
	case succession.MoveProxy:
		s.announce(step)
		return s.do(ctx, Intent{Verb: SetProxy, Application: ProxyApplication, Proxy: plan.ProxyOptions{Node: s.New}})
	case succession.DropLabel:
		return s.relabel(ctx, s.facts.Labelled, func(n *registry.Node) error { return n.Grant(nil, []string{succession.ProxyLabel}) })
	}
	return nil
}

func (s *Succession) announce(step succession.Step) { s.client.Say("step: " + s.plan.Text(step)) }

// note changes the journal, BEFORE the step that it is about.
func (s *Succession) note(ctx context.Context, edit func(*succession.Journal)) error {
	s.facts.Journal.New = s.New
	edit(&s.facts.Journal)
	text, _ := json.Marshal(s.facts.Journal) // no field can fail
	_, err := keys.Commit(ctx, s.client.Store, nil, clientv3.OpPut(journalKeys+s.Old, string(text)))
	return err
}

func (s *Succession) relabel(ctx context.Context, nodes []string, edit func(*registry.Node) error) error {
	ctx, cancel := context.WithTimeout(ctx, memberPatience)
	defer cancel()
	for _, name := range nodes {
		if _, err := registry.Change(ctx, s.client.Store, name, edit); err != nil {
			return fmt.Errorf("cannot label %s: %w", name, err)
		}
	}
	return nil
}

// copyLabels grants only what an operator has granted the old node, because only such labels give a node secrets.
func (s *Succession) copyLabels(ctx context.Context, step succession.Step) error {
	err := s.relabel(ctx, []string{s.New}, func(n *registry.Node) error {
		labels := registry.Labels{}
		maps.Copy(labels, n.Labels)
		maps.Copy(labels, step.Labels)
		n.Labels = labels
		return n.Grant(step.Granted, nil)
	})
	if err != nil {
		return err
	}
	return s.awaitGroups(ctx)
}

// awaitGroups waits while either node gets or loses a group. The next plan names the groups that the new node lacks.
func (s *Succession) awaitGroups(ctx context.Context) error {
	isBusy := func(group rollout.Status) bool {
		return slices.ContainsFunc(group.Members, func(m rollout.Member) bool {
			return (m.Node == s.New || m.Node == s.Old) && !m.Down && (m.Standing == rollout.Waiting || m.Standing == rollout.Applying)
		})
	}
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); {
		groups, err := records.ListCurrent(ctx, s.client.Store)
		if err != nil || !slices.ContainsFunc(groups, isBusy) {
			return err
		}
		if !clock.Sleep(ctx, time.Second) {
			break
		}
	}
	return ctx.Err()
}

func (s *Succession) promote(ctx context.Context) error {
	brief, cancel := context.WithTimeout(ctx, memberPatience)
	defer cancel()
	before, err := registry.ReadKeys(brief, s.client.Store)
	if err == nil && s.facts.Journal.Replicas == 0 {
		err = s.note(brief, func(j *succession.Journal) { j.Replicas = before.Settings.MaxReplicas })
	}
	if err == nil {
		err = authority.New(s.client.Store).Promote(brief, s.New)
	}
	if err != nil {
		return err
	}
	return s.awaitGroups(ctx) // which may select the replicas
}

func (s *Succession) shareProxy(ctx context.Context) error {
	label := registry.Labels{succession.ProxyLabel: s.Old}
	both, err := rollout.ParseSelector(label.String())
	if err != nil {
		return err
	}
	if err := s.relabel(ctx, []string{s.Old, s.New}, func(n *registry.Node) error { return n.Grant(label, nil) }); err != nil {
		return err
	}
	if s.facts.Group(ProxyApplication).OnlyNode == "" { // an earlier command has set the selector
		return s.awaitGroups(ctx)
	}
	return s.do(ctx, Intent{Verb: SetProxy, Application: ProxyApplication, Proxy: plan.ProxyOptions{Selector: &both}})
}

// Remove takes the old node out of the cluster. The plan must be new, because the wait for DNS may have taken hours.
func (s *Succession) Remove(ctx context.Context) error {
	if err := s.plan.Obstacles(); err != nil {
		return err
	}
	if s.plan.Has(succession.MoveProxy) || s.plan.Has(succession.CopyLabels) || s.plan.Has(succession.Promote) {
		return errors.New("the cluster has changed meanwhile; run this command again")
	}
	s.announce(succession.Step{Action: succession.Remove})
	ctx, cancel := context.WithTimeout(ctx, 3*memberPatience)
	defer cancel()
	if err := s.drain(ctx); err != nil {
		return err
	}
	store, a := s.client.Store, authority.New(s.client.Store)
	if err := a.Avoid(ctx, s.Old); err != nil {
		return err
	}
	now, err := registry.ReadKeys(ctx, store)
	if err != nil {
		return err
	}
	// The promotion has added a seat. Were that left free, some watcher would get the CA's key.
	if before := s.facts.Journal.Replicas; before > 0 && now.Settings.MaxReplicas > before && !s.OldNode.Leaving {
		if _, err := a.Demote(ctx, s.Old); err != nil {
			return err
		}
	}
	if _, err := a.Remove(ctx, s.Old); err != nil {
		return err
	}
	if _, err := keys.Commit(ctx, store, nil, clientv3.OpDelete(journalKeys+s.Old)); err != nil {
		return fmt.Errorf("%s is removed, but the store does not respond: %w", s.Old, err)
	}
	s.client.Say(fmt.Sprintf("%s has replaced %s, which you can switch off; its disk still has your data", s.New, s.Old))
	return nil
}

// drain hands the old node's locks to their standbys, and takes the services that run on both nodes out of DNS.
func (s *Succession) drain(ctx context.Context) error {
	hasServices := slices.ContainsFunc(s.facts.Groups, func(g succession.Group) bool { return len(g.On(s.Old)) > 0 })
	if !hasServices || s.facts.Old.Status == nil {
		return nil
	}
	err := discovery.Drain(ctx, s.client.Store, s.Old, s.client.Author)
	if err == nil {
		_, err = discovery.AwaitDrain(ctx, s.client.Store, s.Old, true)
	}
	if err != nil {
		return fmt.Errorf("cannot drain %s: %w", s.Old, err)
	}
	return nil
}
