package run

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// maxPasses ends the copying of a service that changes its data as fast as it is copied.
	maxPasses = 5
	// shortPass is one after which another would not shorten the pause.
	shortPass = 2 * time.Second
	// handoffPatience is how long a move keeps its claim after its revision is stored.
	handoffPatience = 3 * time.Second
)

func (j job) move(ctx context.Context) error {
	stored, err := j.Move(ctx, j.Change, j.plan)
	if local.NoQuorum(err) {
		j.warnf("the move may or may not have been stored; if it was not, the services start again where they were; see %s", j.groups().Words.Quote("status", j.name))
	}
	if err != nil {
		return err
	}
	return j.conclude(ctx, stored, true)
}

// Move copies the data of some services to another node, and stores the revision that starts them there.
// Until then the old node is the owner, and starts them again if the move fails.
func (r Runner) Move(ctx context.Context, c *facts.Change, p plan.Plan) (stored rollout.Revision, err error) {
	j, d := r.job(c, p), c.Project.Draft
	from, to, withData := c.Arrivals[0].Node, c.Intent.Node, d.Consents.Arriving
	claim := transfer.Claim{Verb: string(plan.Move), Author: r.Author}
	err = r.Writer.WithClaim(ctx, r.groups(), r.Status.Store, c.Project, c.Moving, claim, func(ctx context.Context, claim *catalog.HeldClaim) error {
		client := r.sessions().NewClient(ctx)
		defer client.Close()
		m := move{Runner: r, id: claim.ID, revision: d.Number, group: d.Group, names: strings.Join(withData, ", ")}
		if err := m.open(ctx, client, from, to, c.Project.Only(withData), c.Project.Only(c.Moving)); err != nil {
			return err
		}
		if err := m.copy(); err != nil {
			return err
		}
		if err := claim.HandOff(ctx, transfer.Handoff{From: from, To: to, Services: withData}); err != nil {
			return err
		}
		stored, _, err = j.store(ctx, claim.Condition())
		if err != nil {
			return j.doubt(err)
		}
		r.awaitTurn(ctx, d.Group, to, stored)
		for _, mount := range m.mounts {
			if !mount.IsRemote {
				r.sayf("%s: the old copy of %s stays there until you delete it", from, mount.Name)
			}
		}
		return nil
	})
	return stored, err
}

// doubt explains the failure to store the revision of a move or a restore. Only a lost response leaves the outcome open.
func (j job) doubt(err error) error {
	if !local.NoQuorum(err) {
		return err
	}
	return fmt.Errorf("%w; %s shows whether revision %d was stored", err, j.groups().Words.Quote("history", j.name), j.Project.Draft.Number)
}

// awaitTurn gives the coordinator a moment to use the claim's handoff. Without that the rollout only takes longer.
func (r Runner) awaitTurn(ctx context.Context, group, node string, stored rollout.Revision) {
	ctx, cancel := context.WithTimeout(ctx, handoffPatience)
	defer cancel()
	for clock.Sleep(ctx, 100*time.Millisecond) {
		p, _ := keys.Progress.At(node).Get(ctx, r.Status.Store) // it is read again
		isInTurn := slices.ContainsFunc(p.ByTurn(), func(p rollout.Progress) bool { return p.Turn.Moves[group].Revision == stored.Number })
		if isInTurn || p.Held[group].Document == stored.Digest {
			return
		}
	}
}

// A move copies data between two nodes.
type move struct {
	Runner
	id, group, names string
	source, target   *transfer.Session
	mounts           []transfer.Mount
	total            int64
	revision         int
}

// open takes the services that have the data, and all that arrive.
func (m *move) open(ctx context.Context, client *transfer.Client, from, to string, leaving, arriving []project.Service) (err error) {
	m.source, err = m.sessions().Connect(ctx, client, m.group, from)
	if err != nil {
		return err
	}
	m.target, err = m.sessions().Connect(ctx, client, m.group, to)
	if err != nil {
		return err
	}
	offer, err := m.source.Call(transfer.Request{Verb: transfer.Offer, Services: leaving})
	if err != nil {
		return err
	}
	m.mounts = offer.Mounts
	for _, mount := range m.mounts {
		m.total += mount.Bytes
		amount := describeBytes(mount.Bytes)
		if mount.IsRemote {
			amount = "on a network file system, and not copied"
		}
		m.Say(fmt.Sprintf("%s: %s of %s: %s", from, mount.Name, mount.Service, amount))
	}
	_, err = m.target.Call(transfer.Request{Verb: transfer.Prepare, Services: arriving, Mounts: m.mounts})
	return err
}

// copy returns when the services are held, and the other node has all their data in its place.
func (m *move) copy() error {
	if err := m.copyWhileRunning(); err != nil {
		return err
	}
	m.Say("stopping " + m.names)
	if err := m.copyRest(); err != nil {
		return err
	}
	_, err := m.target.Call(transfer.Request{Verb: transfer.Install, Revision: m.revision})
	return err
}

func (m *move) copyWhileRunning() error {
	last, err := m.pass("copied while it runs", m.total)
	for passes := 1; err == nil && last > shortPass && passes < maxPasses; passes++ {
		last, err = m.pass("copied what had changed", 0)
	}
	return err
}

func (m *move) copyRest() error {
	if _, err := m.source.Call(transfer.Request{Verb: transfer.Hold, Move: m.id}); err != nil {
		return err
	}
	_, err := m.pass("copied the rest", 0)
	return err
}

// describeBytes gives a unit also to the small amounts, for which size.Human has none.
func describeBytes(bytes int64) string {
	if bytes < 1<<10 {
		return fmt.Sprint(bytes, " bytes")
	}
	return size.Human(uint64(bytes))
}

func (m *move) pass(what string, expected int64) (time.Duration, error) {
	began := time.Now()
	bytes, err := m.source.CopyTo(m.target, func(bytes int64) { m.Progress(bytes, expected) })
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	m.Say(fmt.Sprintf("%s: %s in %v", what, describeBytes(bytes), took.Round(10*time.Millisecond)))
	return took, nil
}
