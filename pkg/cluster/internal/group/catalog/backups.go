package catalog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
	"github.com/corebox-os/corebox/pkg/size"
)

// A Snapshot is one backup of a service.
type Snapshot struct {
	Service string    `json:"service"`
	ID      string    `json:"id"` // restic's
	Time    time.Time `json:"time"`
	Group   string    `json:"group"` // that has made it. Its first tag is the name that the service had then
	Paths   []string  `json:"paths"`
	Tags    []string  `json:"tags"`

	Bytes    int64  `json:"bytes,omitempty"`    // of its data
	Revision int    `json:"revision,omitempty"` // that has written it
	Trial    string `json:"trial,omitempty"`    // restored, verified, empty, failed or altered, if it had one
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
	all := p.withBackups()
	for _, name := range names {
		if !slices.Contains(all, name) {
			return p, nil, fmt.Errorf("group %s has no service %q with x-corebox.backup", d.Group, name)
		}
	}
	if len(all) == 0 && slices.ContainsFunc(p.manifest.Services, func(e project.Entry) bool { return c.IsLost(e.Home) }) {
		return p, nil, fmt.Errorf("no service of group %s has x-corebox.backup, and a node with its data is down or gone; %s", d.Group, c.adviseOnLoss(p, "NODE"))
	}
	if len(all) == 0 {
		return p, nil, fmt.Errorf("no service of group %s has x-corebox.backup", d.Group)
	}
	return p, slices.DeleteFunc(all, func(name string) bool { return len(names) > 0 && !slices.Contains(names, name) }), nil
}

// adviseOnLoss says how a project goes on when data without a backup is on a node that is down or gone.
func (c *Catalog) adviseOnLoss(p plan, to string) string {
	options := ""
	for _, e := range p.manifest.Services {
		if p.hasData(e.Name) && c.IsLost(e.Home) {
			options += " --empty-volumes " + e.Name
		}
	}
	if p.draft.OnlyNode() == "" {
		return "wait for that node or, to start without the data, change the constraints and deploy with" + options
	}
	return fmt.Sprintf("wait for that node or, to start without the data, run 'appctl deploy -p %s --node %s%s'", p.draft.Group, to, options)
}

func (p plan) withBackups() (names []string) {
	for _, s := range p.parts {
		if s.Tasks().Backup != nil {
			names = append(names, s.Name)
		}
	}
	return names
}

// isOf050 reports whether a node is up, and knows only the requests of release 0.5.0.
func (c *Catalog) isOf050(node string) bool {
	can, isUp := c.Live[node]
	return isUp && can.Compose < project.Guarding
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
	return t.backUp(ctx, group, names, transfer.Backup{By: transfer.ByOperator})
}

// AcceptSize is BackUp for data that has shrunk on purpose.
func (t Transfers) AcceptSize(ctx context.Context, group string, names []string) error {
	return t.backUp(ctx, group, names, transfer.Backup{By: transfer.ByOperator, AcceptsSize: true})
}

// byHome returns some services of a revision by their nodes, in the order of the dependencies.
func byHome(r rollout.Revision, names []string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for rest := names; len(rest) > 0; {
			home := homeIn(r, rest[0])
			own := slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return homeIn(r, name) != home })
			rest = slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return slices.Contains(own, name) })
			if !yield(home.Node, own) {
				return
			}
		}
	}
}

func (t Transfers) backUp(ctx context.Context, group string, names []string, b transfer.Backup) error {
	p, names, err := t.planFor(ctx, Draft{Group: group}, names)
	if err != nil {
		return err
	}
	for _, s := range p.services(names) {
		if s.IsStopped() && len(s.Tasks().Backup.Dump) > 0 {
			return fmt.Errorf("service %s is stopped, and has to run for its dump; first run 'appctl start -p %s %[1]s'", s.Name, group)
		}
	}
	b.Run = strings.ToLower(rand.Text()[:8])
	var failures []string
	var made []transfer.Snapshot
	for node, own := range byHome(t.InEffect(group), names) {
		reply := t.backUpOn(ctx, group, node, own, b)
		for _, name := range own {
			at := slices.IndexFunc(reply.Snapshots, func(s transfer.Snapshot) bool { return slices.Contains(s.Tags, name) })
			switch {
			case reply.Failures[name] != "":
				failures = append(failures, fmt.Sprintf("cannot back up service %s: %s", name, reply.Failures[name]))
			case at < 0:
				t.Say(fmt.Sprintf("%s: backed up %s", group, name))
				made = append(made, transfer.Snapshot{})
			default:
				t.Say(fmt.Sprintf("%s: backed up %s as %s", group, name, describeSnapshot(reply.Snapshots[at])))
				made = append(made, reply.Snapshots[at])
			}
		}
		t.warn(group, reply.Warnings)
	}
	t.sayPoint(group, made)
	if len(failures) > 0 {
		return errors.New(strings.Join(failures, "; "))
	}
	return nil
}

// backUpOn has all errors in the reply's Failures.
func (t Transfers) backUpOn(ctx context.Context, group, node string, names []string, b transfer.Backup) (reply transfer.Reply) {
	var err error
	if !t.isOf050(node) {
		reply, err = t.callOnce(ctx, group, node, transfer.Request{Verb: transfer.BackUp, Names: names, Backup: b})
		if err == nil {
			return reply
		}
	}
	reply.Failures = map[string]string{}
	for _, name := range names {
		if t.isOf050(node) {
			_, err = t.callOnce(ctx, group, node, transfer.Request{Verb: transfer.BackUp, Service: name})
		}
		if err != nil {
			reply.Failures[name] = err.Error()
		}
	}
	return reply
}

func describeSnapshot(s transfer.Snapshot) string {
	details := []string{s.Time.UTC().Format(time.RFC3339)}
	if s.Bytes() > 0 {
		details = append(details, size.Human(uint64(s.Bytes())))
	}
	if s.Trial() == transfer.Failed {
		details = append(details, "it has failed its trial")
	}
	if s.Trial() == transfer.Empty {
		details = append(details, "its dump looks empty")
	}
	return fmt.Sprintf("snapshot %.8s (%s)", s.ID, strings.Join(details, ", "))
}

func (t Transfers) sayPoint(group string, all []transfer.Snapshot) {
	switch {
	case len(all) < 2:
	case transfer.AtOnePoint(all):
		t.Say(group + ": these snapshots are of one point in time")
	default:
		t.Say(group + ": these snapshots are not of one point in time, so one may have changes that another lacks")
	}
}

// Snapshots lists those of some services, or of all. A draft without a text stands for the revision in effect.
func (t Transfers) Snapshots(ctx context.Context, d Draft, names []string) ([]Snapshot, error) {
	p, names, err := t.planFor(ctx, d, names)
	if err != nil {
		return nil, err
	}
	all := []Snapshot{}
	for _, name := range names {
		found, err := t.list(ctx, p, name, t.readerOf(p.entry(name)))
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			revision, _ := strconv.Atoi(s.Tag(transfer.RevisionTag)) // release 0.5.0 has recorded none
			all = append(all, Snapshot{name, s.ID, s.Time, s.Group, s.Paths, s.Tags, s.Bytes(), revision, s.Trial()})
		}
	}
	return all, nil
}

// forRestic returns a service with only what its repository needs.
func (p plan) forRestic(name string) []project.Service {
	return []project.Service{p.parts[p.index(name)].OnlyRepository()}
}

func (t Transfers) list(ctx context.Context, p plan, name, node string) ([]transfer.Snapshot, error) {
	reply, err := t.callOnce(ctx, p.draft.Group, node, transfer.Request{Verb: transfer.List, Services: p.forRestic(name)})
	if err != nil {
		return nil, fmt.Errorf("cannot list the backups of service %s: %w", name, err)
	}
	return reply.Snapshots, nil
}

// readerOf returns a node that may know the password of a service's backups: its own, or else a replica.
func (c *Catalog) readerOf(e project.Entry) string {
	replicas := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Nodes)), func(name string) bool { return !c.Nodes[name].Replica })
	for _, name := range append([]string{e.Home.Node}, replicas...) {
		if c.requireUpdated(name) == nil {
			return name
		}
	}
	return cmp.Or(replicas...)
}
