package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// A Snapshot is one backup of a service.
type Snapshot struct {
	Service string    `json:"service"`
	ID      string    `json:"id"` // restic's
	Time    time.Time `json:"time"`
	Group   string    `json:"group"` // that has made it. Its first tag is the name that the service had then
	Paths   []string  `json:"paths"`
	Tags    []string  `json:"tags"`
}

// planFor takes a draft without a text for the revision in effect. Without names, it returns all services that have backups.
func (c *Catalog) planFor(ctx context.Context, d Draft, names []string) (p plan, _ []string, err error) {
	if d.Text == nil {
		p, err = c.inEffect(ctx, d.Group)
	} else {
		p, err = c.planOf(ctx, d)
	}
	if err != nil {
		return p, nil, err
	}
	var all []string
	for _, s := range p.parts {
		if s.Tasks().Backup != nil {
			all = append(all, s.Name)
		}
	}
	for _, name := range names {
		if !slices.Contains(all, name) {
			return p, nil, fmt.Errorf("group %s has no service %q with x-corebox.backup", d.Group, name)
		}
	}
	if len(all) == 0 {
		return p, nil, fmt.Errorf("no service of group %s has x-corebox.backup", d.Group)
	}
	return p, slices.DeleteFunc(all, func(name string) bool { return len(names) > 0 && !slices.Contains(names, name) }), nil
}

// callOnce makes a request in a session of its own.
func (t Transfers) callOnce(ctx context.Context, group, node string, r transfer.Request) (transfer.Reply, error) {
	if err := t.requireUpdated(node); err != nil {
		return transfer.Reply{}, err
	}
	client := t.newClient(ctx)
	defer client.Close()
	session, err := t.connect(ctx, client, group, node)
	if err != nil {
		return transfer.Reply{}, err
	}
	return session.Call(r)
}

// BackUp saves some services now, or all that have backups. One that fails does not keep the others from it.
func (t Transfers) BackUp(ctx context.Context, group string, names []string) error {
	p, names, err := t.planFor(ctx, Draft{Group: group}, names)
	if err != nil {
		return err
	}
	var failures []string
	for _, name := range names {
		_, err := t.callOnce(ctx, group, p.entry(name).Home.Node, transfer.Request{Verb: transfer.BackUp, Service: name})
		if err != nil {
			failures = append(failures, fmt.Sprintf("cannot back up service %s: %v", name, err))
			continue
		}
		t.Say(fmt.Sprintf("%s: backed up %s", group, name))
	}
	if len(failures) > 0 {
		return errors.New(strings.Join(failures, "; "))
	}
	return nil
}

// Snapshots lists those of some services, or of all. A draft without a text stands for the revision in effect.
func (t Transfers) Snapshots(ctx context.Context, d Draft, names []string) ([]Snapshot, error) {
	p, names, err := t.planFor(ctx, d, names)
	if err != nil {
		return nil, err
	}
	all := []Snapshot{}
	for _, s := range p.services(names) {
		s.Files, s.Archive, s.Secrets, s.Images = nil, nil, nil, s.Images[len(s.Images)-1:]
		reply, err := t.callOnce(ctx, d.Group, t.readerOf(p.entry(s.Name)), transfer.Request{Verb: transfer.List, Services: []project.Service{s}})
		if err != nil {
			return nil, fmt.Errorf("cannot list the backups of service %s: %w", s.Name, err)
		}
		for _, one := range reply.Snapshots {
			all = append(all, Snapshot{s.Name, one.ID, one.Time, one.Group, one.Paths, one.Tags})
		}
	}
	return all, nil
}

// readerOf returns a node that may know the password of a service's backups: its own, or else a replica.
func (c *Catalog) readerOf(e project.Entry) string {
	replicas := slices.DeleteFunc(slices.Sorted(maps.Keys(c.nodes)), func(name string) bool { return !c.nodes[name].Replica })
	for _, name := range append([]string{e.Home.Node}, replicas...) {
		if c.requireUpdated(name) == nil {
			return name
		}
	}
	return cmp.Or(replicas...)
}

// Restore gives services the data of a snapshot, or of their latest, and stores the revision that starts them with it: on
// a node or, without one, where they belong. A draft without a text stands for the revision in effect.
func (t Transfers) Restore(ctx context.Context, d Draft, names []string, snapshot, to string) (rollout.Revision, error) {
	p, names, err := t.planFor(ctx, d, names)
	if err != nil {
		return rollout.Revision{}, err
	}
	sharers, err := p.withSharers(names, t.SplitData...)
	if err != nil {
		return rollout.Revision{}, err
	}
	replaced := slices.DeleteFunc(slices.Clone(sharers), func(name string) bool { return !p.hasData(name) || len(p.uncovered(name, names)) > 0 })
	p.draft.Note = fmt.Sprintf("restore %s from %s", strings.Join(names, ", "), cmp.Or(snapshot, "the latest backup"))
	p, err = t.assign(ctx, p, sharers, replaced, to)
	if err != nil {
		return rollout.Revision{}, err
	}
	if err := t.uploadImages(ctx, t.parts(d.Group)); err != nil {
		return rollout.Revision{}, err
	}
	var stored rollout.Revision
	err = t.withClaim(ctx, t.Store, d.Group, p.entries(names), func(ctx context.Context, _ transfer.Claim) error {
		client := t.newClient(ctx)
		defer client.Close()
		sessions, err := t.fetch(ctx, client, p, names, snapshot)
		if err != nil {
			return err
		}
		stored, err = t.install(ctx, p, sessions)
		if err != nil {
			return fmt.Errorf("%w; the data may have been replaced nevertheless, and what was there is then beside it as NAME.TIME.replaced, as the node's log of noded says", err)
		}
		return nil
	})
	return stored, err
}

// fetch replaces nothing. It returns a session for each node.
func (t Transfers) fetch(ctx context.Context, client *transfer.Client, p plan, names []string, snapshot string) (map[string]*transfer.Session, error) {
	sessions := map[string]*transfer.Session{}
	for _, e := range p.entries(names) {
		node := e.Home.Node
		if err := t.requireUpdated(node); err != nil {
			return nil, fmt.Errorf("%w, or choose another node with --to", err)
		}
		if sessions[node] == nil {
			session, err := t.connect(ctx, client, p.draft.Group, node)
			if err != nil {
				return nil, err
			}
			sessions[node] = session
		}
		request := transfer.Request{Verb: transfer.Fetch, Services: p.services([]string{e.Name}), Snapshot: snapshot}
		if _, err := sessions[node].Call(request); err != nil {
			return nil, fmt.Errorf("cannot restore service %s: %w", e.Name, err)
		}
	}
	return sessions, t.Reload(ctx, p.draft)
}

func (t Transfers) install(ctx context.Context, p plan, sessions map[string]*transfer.Session) (rollout.Revision, error) {
	for _, session := range sessions {
		if _, err := session.Call(transfer.Request{Verb: transfer.Install, Revision: p.draft.Number}); err != nil {
			return rollout.Revision{}, err
		}
	}
	return t.commit(ctx, p)
}

// uncovered returns the data of a service that none of some services has.
func (p plan) uncovered(name string, by []string) []string {
	others := p.services(by)
	return slices.DeleteFunc(slices.Clone(p.parts[p.index(name)].Data), func(data string) bool {
		return slices.ContainsFunc(others, func(s project.Service) bool { return slices.Contains(s.Data, data) })
	})
}

// A ServiceReport says whether a service's data has backups, or how its job has last run.
type ServiceReport struct {
	Service   string    `json:"service"`
	Kind      string    `json:"kind,omitempty"` // backup or job
	Schedule  string    `json:"schedule,omitempty"`
	Succeeded time.Time `json:"succeeded,omitzero"`
	Failure   string    `json:"failure,omitempty"`
	Unsaved   []string  `json:"unsaved,omitempty"` // its data that no backup has
	// Dumped is its data, if that is in several places and only a dump is saved.
	Dumped []string `json:"dumped,omitempty"`
}

// Reports returns one for each service of a Compose project that has a schedule, or data without backups.
func (c *Catalog) Reports(ctx context.Context, group string) (all []ServiceReport, err error) {
	p, err := c.inEffect(ctx, group)
	if err != nil {
		return nil, err
	}
	_, saved, _ := c.planFor(ctx, p.draft, nil) // there may be none
	for _, s := range p.parts {
		one, tasks := ServiceReport{Service: s.Name}, s.Tasks()
		for _, data := range p.uncovered(s.Name, saved) {
			one.Unsaved = append(one.Unsaved, project.Redact(data, s.Hidden))
		}
		if tasks.Backup != nil && len(tasks.Backup.Dump) > 0 && len(s.Data) > 1 {
			for _, data := range s.Data {
				one.Dumped = append(one.Dumped, project.Redact(data, s.Hidden))
			}
		}
		if tasks.When() != "" {
			record, err := runs.Task{Group: group, Service: s.Name}.Read(ctx, c.store)
			if err != nil {
				return nil, err
			}
			one.Kind, one.Schedule, one.Succeeded, one.Failure = tasks.Kind(), tasks.When(), record.Succeeded, record.Failure
			one.Unsaved = append(one.Unsaved, record.LeftOut...)
		}
		if one.Kind != "" || len(one.Unsaved) > 0 {
			all = append(all, one)
		}
	}
	return all, nil
}
