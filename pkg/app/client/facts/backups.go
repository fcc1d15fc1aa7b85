package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads the repositories of an application's backups, through its nodes.

// withBackups returns a project with some of its services, or with all that have backups. A draft without a text stands for the revision in effect.
func (r *Reader) withBackups(ctx context.Context, d catalog.Draft, names []string) (p catalog.Project, _ []string, err error) {
	p, err = r.projectOrCurrent(ctx, d)
	if err != nil {
		return p, nil, err
	}
	selection := plan.BackupSelection{Named: names, WithBackups: p.WithBackups(), HasDestination: r.Catalog.Backups != nil, Loss: r.lossOf(p)}
	selection.HasLostNode = slices.ContainsFunc(p.Manifest.Services, func(e project.Entry) bool { return r.Catalog.IsLost(e.DataNode) })
	names, err = selection.Services(r.Catalog.Words)
	return p, names, err
}

func (r *Reader) lossOf(p catalog.Project) plan.Loss {
	loss := plan.Loss{Application: p.Draft.Group, IsOnOneNode: p.Draft.OnlyNode() != ""}
	for _, e := range p.Manifest.Services {
		if p.HasData(e.Name) && r.Catalog.IsLost(e.DataNode) {
			loss.Services = append(loss.Services, e.Name)
		}
	}
	return loss
}

// onlyDumpsDiffer reports whether snapshots are of one backup, and all but its dumps are of one point in time.
func onlyDumpsDiffer(all []transfer.Snapshot) bool {
	isDump := func(s transfer.Snapshot) bool { return s.Tag(transfer.DumpTag) != "" }
	isOfAnotherRun := func(s transfer.Snapshot) bool { return s.Tag(transfer.RunTag) != all[0].Tag(transfer.RunTag) }
	return !slices.ContainsFunc(all, isOfAnotherRun) && transfer.AtOnePoint(slices.DeleteFunc(slices.Clone(all), isDump))
}

// DescribePoint says whether several snapshots fit together. It returns "" for a single snapshot.
func DescribePoint(all []transfer.Snapshot) string {
	switch {
	case len(all) < 2:
		return ""
	case transfer.AtOnePoint(all) && slices.ContainsFunc(all, transfer.Snapshot.HasDump):
		return "these snapshots are of one point in time, except for a database that is loaded from its dump, which is earlier"
	case transfer.AtOnePoint(all):
		return "these snapshots are of one point in time"
	case onlyDumpsDiffer(all):
		return "these snapshots are of one backup, in which each dump has its own point in time"
	}
	text := "these snapshots are not of one point in time, so one may have changes that another lacks"
	byTime := func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) }
	if gap := slices.MaxFunc(all, byTime).Time.Sub(slices.MinFunc(all, byTime).Time); gap >= time.Minute {
		text += fmt.Sprintf("; they are %v apart", gap.Round(time.Second))
	}
	return text
}

// ForgetSnapshots has the repositories listed again, as after a backup.
func (r *Reader) ForgetSnapshots() { clear(r.listed) }

// errUnlisted marks the failure to read a repository.
var errUnlisted = errors.New("cannot list the backups")

// list returns the snapshots in a service's repository that it may get.
func (r *Reader) list(ctx context.Context, p catalog.Project, name, node string) ([]transfer.Snapshot, error) {
	all, err := r.listAll(ctx, p, name, node)
	return ofService(p, name, all), err
}

// ofService leaves the dumps and the snapshots of the project's other services out of the listing of a shared repository.
func ofService(p catalog.Project, name string, all []transfer.Snapshot) []transfer.Snapshot {
	if !p.Services[p.Index(name)].Tasks().Backup.IsInherited {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool {
		return s.Tag(transfer.DumpOfTag) != "" || s.Service() != name && p.Index(s.Service()) >= 0
	})
}

// listAll returns the whole listing of a service's repository, in the order of its backups.
func (r *Reader) listAll(ctx context.Context, p catalog.Project, name, node string) ([]transfer.Snapshot, error) {
	isShared, key := p.Services[p.Index(name)].Tasks().Backup.IsInherited, p.Draft.Group+" "+node
	if all, isListed := r.listed[key]; isShared && isListed {
		return all, nil
	}
	all, err := r.node(p.Draft.Group, node).Snapshots(ctx, p.Services[p.Index(name)])
	if err != nil {
		return nil, fmt.Errorf("%w of service %s: %w", errUnlisted, name, err)
	}
	if r.listed == nil {
		r.listed = map[string][]transfer.Snapshot{}
	}
	if isShared {
		r.listed[key] = all
	}
	return all, nil
}

// A Snapshot is a service's part of a backup.
type Snapshot struct {
	Service string    `json:"service"`
	ID      string    `json:"id"` // restic's
	Time    time.Time `json:"time"`
	Group   string    `json:"group"` // that has made it. Its first tag is the name that the service had then
	Paths   []string  `json:"paths"`
	Tags    []string  `json:"tags"`

	Bytes    int64  `json:"bytes,omitempty"`    // of its data
	Revision int    `json:"revision,omitempty"` // that has written it
	Trial    string `json:"trial,omitempty"`    // restored, verified, empty, unproved, failed or altered, if it had one

	Backup int `json:"backup,omitempty"` // its number, unless an earlier release has made it
	// IsUnfinished says that its backup has no record, or has lost a snapshot. Lacks names the services that have failed in it.
	IsUnfinished bool     `json:"unfinished,omitempty"`
	Lacks        []string `json:"lacks,omitempty"`

	former string // the former name of its application, if it is only in that name's repository
}

// describeAll takes the whole listing of a repository, and returns its snapshots by their IDs.
func describeAll(listing []transfer.Snapshot) map[string]Snapshot {
	all, isRead := map[string]Snapshot{}, map[string]bool{}
	for _, s := range listing {
		all[s.ID] = Snapshot{
			Service: s.Service(), ID: s.ID, Time: s.Time, Group: s.Group, Paths: s.Paths, Tags: s.Tags,
			Bytes: s.Bytes(), Revision: s.Revision(), Trial: s.Trial(), Backup: s.Number(), IsUnfinished: s.Number() > 0,
		}
		isRead[s.Group] = true
	}
	for group := range isRead {
		for _, b := range backupset.Read(listing, group) {
			lacks := b.Lacks()
			maps.DeleteFunc(lacks, func(_, why string) bool { return why != backupset.Failed })
			for _, s := range b.Snapshots {
				one := all[s.ID]
				one.IsUnfinished, one.Lacks = false, slices.Sorted(maps.Keys(lacks))
				all[s.ID] = one
			}
		}
	}
	return all
}

// DescribeSnapshot names a snapshot for people, with its time, its size and a bad result of its trial.
func DescribeSnapshot(s transfer.Snapshot) string {
	details := []string{s.Time.UTC().Format(time.RFC3339)}
	if s.Bytes() > 0 {
		details = append(details, size.Human(uint64(s.Bytes())))
	}
	if flaw := backupset.FlawOf(s); flaw != "" {
		details = append(details, "it "+flaw)
	}
	if s.Number() > 0 {
		details = append(details, fmt.Sprint("in backup ", s.Number()))
	}
	return fmt.Sprintf("snapshot %.8s (%s)", s.ID, strings.Join(details, ", "))
}

// Snapshots lists the snapshots of some services, or of all. A draft without a text stands for the revision in effect.
func (r *Reader) Snapshots(ctx context.Context, d catalog.Draft, names []string) ([]Snapshot, error) {
	clear(r.listed)
	if err := r.findPastWriters(ctx, d, names, ""); err != nil {
		return nil, err
	}
	p, names, err := r.withBackups(ctx, d, names)
	if err != nil {
		return nil, err
	}
	all, err := r.appendSnapshots(ctx, []Snapshot{}, p, names, "")
	if err != nil {
		return nil, err
	}
	for _, former := range r.Catalog.FormerNames(p.Draft.Group) {
		more, err := r.appendSnapshots(ctx, all, r.asFormer(p, former), names, former)
		if err != nil {
			r.warnf("under the former name %s: %v", former, err)
			continue
		}
		all = more
	}
	return all, nil
}

func (r *Reader) appendSnapshots(ctx context.Context, all []Snapshot, p catalog.Project, names []string, former string) ([]Snapshot, error) {
	for _, name := range names {
		listing, err := r.listAll(ctx, p, name, r.readerOf(p.Entry(name)))
		if err != nil {
			return nil, err
		}
		described := describeAll(listing)
		for _, s := range ofService(p, name, listing) {
			one := described[s.ID]
			if former != "" { // the present name counts its backups anew
				one.former, one.Backup = former, 0
			}
			if p.Services[p.Index(name)].Inherited == nil { // or else it may be of a service that the project no longer has
				one.Service = name
			}
			if !slices.ContainsFunc(all, func(other Snapshot) bool { return other.ID == s.ID }) {
				all = append(all, one)
			}
		}
	}
	return all, nil
}

// readerOf returns a node that may know the password of a service's backups: its own, or else a replica.
func (r *Reader) readerOf(e project.Entry) string {
	replicas := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Catalog.Nodes)), func(name string) bool { return !r.Catalog.Nodes[name].Replica })
	for _, name := range append([]string{e.DataNode.Node}, replicas...) {
		if r.Catalog.RequireUpdated(name) == nil {
			return name
		}
	}
	return cmp.Or(replicas...)
}
