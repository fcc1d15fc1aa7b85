package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
	"github.com/corebox-os/corebox/pkg/size"
)

const (
	// maxPasses ends the copying of a service that changes its data as fast as it is copied.
	maxPasses = 5
	// shortPass is one after which another would not shorten the pause.
	shortPass = 2 * time.Second
	// handoffPatience is how long a move keeps its claim after its revision is stored.
	handoffPatience = 3 * time.Second
)

// Move brings services with their data to a node, and with them those that share the data. It stores the
// revision that starts them there. Until then the old node is the owner, and starts them again if the move fails.
func (t Transfers) Move(ctx context.Context, group string, names []string, to string) (rollout.Revision, error) {
	p, err := t.inEffect(ctx, group)
	if err != nil {
		return rollout.Revision{}, err
	}
	if status := t.State().Status(group); !status.Settled() || !status.Target.Is(t.Groups[group].Latest()) {
		return rollout.Revision{}, fmt.Errorf("group %s is in a rollout; wait for its end with 'nodectl group status %[1]s --wait'", group)
	}
	names, err = p.withSharers(names, t.SplitData...)
	if err != nil {
		return rollout.Revision{}, err
	}
	from, err := t.ownerOf(p, names, to)
	if err != nil {
		return rollout.Revision{}, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return p.hasData(name) && p.entry(name).Home != from })
	withData := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !p.hasData(name) })
	p.draft.Note = fmt.Sprintf("move %s from %s to %s", strings.Join(names, ", "), from.Node, to)
	p, err = t.assign(ctx, p, names, withData, to)
	if err != nil {
		return rollout.Revision{}, err
	}
	t.warnOfDirectories(p, withData, from.Node, to)
	var stored rollout.Revision
	err = t.withClaim(ctx, t.Store, group, p.entries(names), func(ctx context.Context, claim transfer.Claim) error {
		client := t.newClient(ctx)
		defer client.Close()
		m := move{Transfers: t, id: claim.ID, revision: p.draft.Number, group: group, names: strings.Join(withData, ", ")}
		if err := m.open(ctx, client, from.Node, to, p.services(withData), p.services(names)); err != nil {
			return err
		}
		if err := m.copy(); err != nil {
			return err
		}
		claim.Handoff = transfer.Handoff{From: from.Node, To: to, Services: withData}
		if err := t.amend(ctx, group, claim); err != nil {
			return err
		}
		stored, err = t.commit(ctx, p)
		if err != nil {
			return err
		}
		t.awaitTurn(ctx, group, to, stored)
		for _, mount := range m.mounts {
			if !mount.IsRemote {
				t.Say(fmt.Sprintf("%s: the old copy of %s stays there until you delete it", from.Node, mount.Name))
			}
		}
		return nil
	})
	return stored, err
}

// awaitTurn gives the coordinator a moment to use the claim's handoff. Without that the rollout only takes longer.
func (t Transfers) awaitTurn(ctx context.Context, group, node string, r rollout.Revision) {
	ctx, cancel := context.WithTimeout(ctx, handoffPatience)
	defer cancel()
	for clock.Sleep(ctx, 100*time.Millisecond) {
		var p rollout.Progress
		_ = keys.GetJSON(ctx, t.Store, layout.Progress+node, &p) // it is read again
		isInTurn := slices.ContainsFunc(p.ByTurn(), func(p rollout.Progress) bool { return p.Turn.Moves[group].Revision == r.Number })
		if isInTurn || project.ParseShare(p.Held[group]).Document == r.Digest {
			return
		}
	}
}

// ownerOf returns the node that has the data of some services.
func (t Transfers) ownerOf(p plan, names []string, to string) (from project.Home, err error) {
	for _, name := range names {
		home := p.entry(name).Home
		switch nodes := t.NodesFor(p.draft.Selector, p.entry(name).Placement); {
		case !p.hasData(name) && len(nodes) > 1:
			return from, fmt.Errorf("service %s runs on several nodes, and cannot be moved; give it the constraints of the service whose data it mounts, or 'x-corebox: {volumes: per-node}' to leave it behind", name)
		case !p.hasData(name), home == t.HomeAt(to):
		case from != project.Home{} && from != home:
			return from, fmt.Errorf("the services have data on %s and on %s; move them one after the other", from.Node, home.Node)
		default:
			from = home
		}
	}
	switch {
	case !slices.ContainsFunc(names, p.hasData):
		return from, fmt.Errorf("service %s has no data; change its constraints to move it", names[0])
	case from == project.Home{}:
		return from, fmt.Errorf("service %s is on %s already", names[0], to)
	case t.IsLost(from) && len(p.withBackups()) == 0:
		return from, fmt.Errorf("the data is on %s, which is down or gone, and has no backup; %s", from.Node, t.adviseOnLoss(p, to))
	case t.IsLost(from):
		return from, fmt.Errorf("the data is on %s, which is down or gone; restore a backup with 'nodectl group restore %s %s --to %s', or wait for that node", from.Node, p.draft.Group, names[0], to)
	}
	return from, t.requireUpdated(from.Node)
}

// A move copies data between two nodes.
type move struct {
	Transfers
	id, group, names string
	source, target   *transfer.Session
	mounts           []transfer.Mount
	total            int64
	revision         int
}

// open takes the services that have the data, and all that arrive.
func (m *move) open(ctx context.Context, client *transfer.Client, from, to string, leaving, arriving []project.Service) (err error) {
	m.source, err = m.connect(ctx, client, m.group, from)
	if err != nil {
		return err
	}
	m.target, err = m.connect(ctx, client, m.group, to)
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
	last, err := m.pass("copied while it runs", m.total)
	for passes := 1; err == nil && last > shortPass && passes < maxPasses; passes++ {
		last, err = m.pass("copied what had changed", 0)
	}
	if err != nil {
		return err
	}
	m.Say("stopping " + m.names)
	if _, err := m.source.Call(transfer.Request{Verb: transfer.Hold, Move: m.id}); err != nil {
		return err
	}
	if _, err := m.pass("copied the rest", 0); err != nil {
		return err
	}
	_, err = m.target.Call(transfer.Request{Verb: transfer.Install, Revision: m.revision})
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
