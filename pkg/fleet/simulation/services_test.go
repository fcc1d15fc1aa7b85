//go:build !client

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file models what the follower asks of its machine: trials, and the services that they restart.

// lateFailure is how long after its start a content fails late. That is after its trial or its health gate, and within a soak.
const lateFailure = 20 * time.Second

type installed struct {
	content
	digest string
}

// A service is what runs for a group. The config of a node without an instance has one too, which only fails or works.
type service struct {
	content
	isStarting, hasFailed bool
	startsAt              time.Time
}

type trial struct {
	documents map[string]installed // by group
	interrupt context.CancelFunc
}

// works is true for a service that is only drained.
func (n *node) works(group string) bool {
	if n.boot == nil || n.Labels[group] == "" {
		return false
	}
	s := n.services[group]
	return s != nil && !s.isStarting && !s.hasFailed && !n.isShuttingDown()
}

func (n *node) serves(group string) bool {
	return n.works(group) && (group != base || len(n.drains) == 0)
}

func (n *node) findings() (all []finding.Finding) {
	for group, s := range n.services {
		f := finding.Finding{Kind: finding.Workload, Subject: finding.Subject{Name: group}, Cause: "it has failed"}
		if group != base {
			f.Application, f.Service = group, group
		}
		if s.isStarting {
			f.Kind, f.Service, f.Severity, f.Cause = finding.Unknown, "", finding.Pending, "it is not known to work yet"
		}
		if s.isStarting || s.hasFailed {
			all = append(all, f)
		}
	}
	if n.isAiling {
		all = append(all, finding.Finding{Kind: finding.Health, Checks: []string{"disks"}, Cause: "a check fails"})
	}
	return all
}

// run starts a group's service anew, and returns how long that takes.
func (n *node) run(group string, c content) time.Duration {
	s := &service{content: c, isStarting: true}
	n.services[group] = s
	takes := startTime + n.delay
	if group == shop {
		takes += max(0, time.Until(n.migratingUntil))
	}
	s.startsAt = time.Now().Add(takes)
	ctx := n.ctx
	n.f.tasks.Go(func() {
		n.step(ctx, takes, func() { s.isStarting, s.hasFailed = false, c.isBroken })
		if c.failsLate {
			n.step(ctx, lateFailure, func() { s.hasFailed = true })
		}
	})
	return takes
}

// obey is the node's follower.Machine.
func (n *node) obey(ctx context.Context, r follower.Request) (reply follower.Reply, _ error) {
	switch r.Verb {
	case follower.Try:
		reply = n.try(ctx, r)
	case follower.Confirm:
		n.step(ctx, 0, func() { reply = n.confirm(r.Project) })
	case follower.Revert:
		reply = n.revert(ctx, r)
	}
	return reply, ctx.Err()
}

func (f *fleet) contentOf(d provision.GroupDocument) content {
	if m, err := project.ParseManifest(d.Text); project.IsManifest(d.Text) && err == nil {
		return f.contents[m.Services[0].DefinitionID] // an automatic update makes a good one
	}
	return f.contents[idInConfig.FindString(string(d.Text))]
}

func (n *node) try(ctx context.Context, r follower.Request) (reply follower.Reply) {
	trying, interrupt := context.WithCancel(ctx)
	defer interrupt()
	t, takes := &trial{documents: map[string]installed{}, interrupt: interrupt}, time.Duration(0)
	n.step(ctx, 0, func() {
		locksOut := slices.ContainsFunc(r.Trial.Documents, func(d provision.GroupDocument) bool { return n.f.contentOf(d).locksOut })
		if locksOut && r.Trial.IsUnchecked && !slices.Contains(r.Trial.Agreed, rollout.Digest([]byte(lockout))) {
			reply.Failure, reply.Cause.Code = "it needs consent", errcode.NeedsConsent
			return
		}
		n.trials[r.Project] = t
		for _, d := range r.Trial.Documents {
			c := n.f.contentOf(d)
			t.documents[d.Group] = installed{c, d.Digest}
			n.note(fmt.Sprintf("tries %s %q, restore %t", d.Group, c.id, r.Trial.Restore))
			if !r.Trial.Restore {
				n.checkTurn(d.Group, c)
				n.migrate(c)
			}
			if d.Group != users {
				takes = max(takes, n.run(d.Group, c))
			}
			if c.isBroken && !r.Trial.Restore {
				reply.Failure = "it does not start"
			}
		}
		if r.Project == "" {
			n.drain(drainer.Rollout, true)
		}
	})
	takes += r.Trial.Settle
	if takes > r.Trial.Timeout && !r.Trial.IsTransaction && !r.Trial.Restore { // a migration goes on
		takes, reply.Failure = r.Trial.Timeout, "it is not healthy in time"
	}
	if !clock.Sleep(trying, takes) {
		reply.Failure = "it was interrupted"
	}
	return reply
}

func (n *node) migrate(c content) {
	if c.migration > 0 {
		n.migratingUntil = time.Now().Add(c.migration)
		n.f.later(n.ctx, c.migration, n.touch)
	}
}

func (n *node) confirm(scope string) follower.Reply {
	t := n.trials[scope]
	if t == nil {
		return follower.Reply{Failure: "no config is on trial"}
	}
	delete(n.trials, scope)
	for group, what := range t.documents {
		n.held[group] = what
	}
	return follower.Reply{}
}

func (n *node) revert(ctx context.Context, r follower.Request) (reply follower.Reply) {
	n.step(ctx, 0, func() {
		t := n.trials[r.Project]
		if t == nil {
			return
		}
		t.interrupt()
		delete(n.trials, r.Project)
		for group := range t.documents {
			n.note("reverts " + group)
			delete(n.services, group)
			if before, had := n.held[group]; had && group != users {
				n.run(group, before.content)
			}
		}
	})
	if !r.Resume {
		return reply
	}
	takes := time.Duration(0)
	n.step(ctx, 0, func() {
		if s := n.services[cmp.Or(r.Project, base)]; s != nil {
			takes = time.Until(s.startsAt)
		}
	})
	n.step(ctx, max(0, min(takes, r.Trial.Timeout))+time.Millisecond, func() {
		if r.Project == "" {
			n.drain(drainer.Rollout, false)
		}
		reply.Held = map[string]string{}
		for group, what := range n.held {
			reply.Held[group] = what.digest
		}
	})
	clock.Sleep(ctx, time.Millisecond) // the services are back in DNS before the turn ends
	return reply
}
