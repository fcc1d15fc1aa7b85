package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/transfer"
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
	selection.HasLostNode = slices.ContainsFunc(p.Manifest.Services, func(e project.Entry) bool { return r.Catalog.IsLost(e.Home) })
	names, err = selection.Services(r.Catalog.Words)
	return p, names, err
}

func (r *Reader) lossOf(p catalog.Project) plan.Loss {
	loss := plan.Loss{Application: p.Draft.Group, IsOnOneNode: p.Draft.OnlyNode() != ""}
	for _, e := range p.Manifest.Services {
		if p.HasData(e.Name) && r.Catalog.IsLost(e.Home) {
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

// list returns the snapshots in a service's repository. Of a shared repository, it leaves out the dumps and the snapshots of the
// project's other services.
func (r *Reader) list(ctx context.Context, p catalog.Project, name, node string) ([]transfer.Snapshot, error) {
	isShared, key := p.Services[p.Index(name)].Tasks().Backup.IsInherited, p.Draft.Group+" "+node
	all, isListed := r.listed[key]
	if !isShared || !isListed {
		found, err := r.node(p.Draft.Group, node).Snapshots(ctx, p.Services[p.Index(name)])
		if err != nil {
			return nil, fmt.Errorf("%w of service %s: %w", errUnlisted, name, err)
		}
		all = found
	}
	if !isShared {
		return all, nil
	}
	if r.listed == nil {
		r.listed = map[string][]transfer.Snapshot{}
	}
	r.listed[key] = all
	return slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool {
		owner := cmp.Or(s.Tags...)
		return s.Tag(transfer.DumpOfTag) != "" || owner != name && p.Index(owner) >= 0
	}), nil
}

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
	Trial    string `json:"trial,omitempty"`    // restored, verified, empty, unproved, failed or altered, if it had one
}

// DescribeSnapshot names a snapshot for people, with its time, its size and a bad result of its trial.
func DescribeSnapshot(s transfer.Snapshot) string {
	details := []string{s.Time.UTC().Format(time.RFC3339)}
	if s.Bytes() > 0 {
		details = append(details, size.Human(uint64(s.Bytes())))
	}
	if s.Trial() == transfer.Failed {
		details = append(details, "it has failed its trial")
	}
	if s.Trial() == transfer.Unproved {
		details = append(details, "it is unproved")
	}
	if s.Trial() == transfer.Empty {
		details = append(details, "it looks empty")
	}
	if s.Tag(transfer.StateTag) == transfer.Partial {
		details = append(details, "it lacks a volume or a directory")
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
	all := []Snapshot{}
	for _, name := range names {
		found, err := r.list(ctx, p, name, r.readerOf(p.Entry(name)))
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			service := name
			if p.Services[p.Index(name)].Inherited != nil { // it may be of a service that the project no longer has
				service = cmp.Or(s.Tags...)
			}
			if slices.ContainsFunc(all, func(other Snapshot) bool { return other.ID == s.ID }) {
				continue
			}
			revision, _ := strconv.Atoi(s.Tag(transfer.RevisionTag)) // release 0.5.0 has recorded none
			all = append(all, Snapshot{service, s.ID, s.Time, s.Group, s.Paths, s.Tags, s.Bytes(), revision, s.Trial()})
		}
	}
	return all, nil
}

// readerOf returns a node that may know the password of a service's backups: its own, or else a replica.
func (r *Reader) readerOf(e project.Entry) string {
	replicas := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Catalog.Nodes)), func(name string) bool { return !r.Catalog.Nodes[name].Replica })
	for _, name := range append([]string{e.Home.Node}, replicas...) {
		if r.Catalog.RequireUpdated(name) == nil {
			return name
		}
	}
	return cmp.Or(replicas...)
}
