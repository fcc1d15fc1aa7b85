// Package state has what a node knows of a project: the Record that it stores, and the Facts that package
// observe collects. Only store.go does I/O.
//
// It runs on a node, in the helper process. Package helper and most of its internal packages use these types.
package state

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A Record is what the engine cannot tell, or would forget with a container. Its slices and inner maps are
// never changed in place.
//
// Each fact is stored once. The fields without a JSON name are in files of their own. The others are in project.StateFile.
type Record struct {
	Version int `json:"version"`

	Data     map[string]Data    `json:"-"` // by service
	Volumes  map[string]Volumes `json:"-"` // by service
	Consents Consents           `json:"-"`
	Images   []DocumentImages   `json:"-"` // oldest first

	Runs map[string]Run `json:"runs,omitempty"` // by service
	// Writers has a History for each service that writes to a location.
	Writers map[string][]History `json:"writers,omitempty"`
	// KeptDefinitions has, by service, the definition of a failed revision that has worked with its new image.
	KeptDefinitions map[string]string `json:"keptParts,omitempty"`
	// Settled has, by service, what the revision in effect names, whatever runs.
	Settled map[string]Definition `json:"settled,omitempty"`
	// Claims has, by service, the named places that its last plan lets it write to. Other groups see them BEFORE it
	// starts, and between the runs of a job.
	Claims map[string]WriteClaim `json:"claims,omitempty"`
	// Adopted has the places of another project that stand for locations of this project.
	Adopted map[string]spec.MountedPlace `json:"adopted,omitempty"`
	Trial   TrialRecord                  `json:"trial,omitzero"`
	Arrived Arrived                      `json:"arrived,omitzero"`
	// Ceded has the locations that belong to their services, whatever the project has for them. See package shipping.
	Ceded []string `json:"ceded,omitempty"`
	// Restores has the last restore of each service.
	Restores map[string]Restore `json:"restores,omitempty"`
	// Unreported has a sentence for each container whose data in no mount has become a leftover, until a command has shown it.
	Unreported []string `json:"unreported,omitempty"`
	// Transaction is the last one, until it has succeeded or another trial begins.
	Transaction Transaction   `json:"transaction,omitzero"`
	Unknown     codec.Unknown `json:",embed"`

	stored map[string]string // the files as this process has last read or written them; clones share it
}

// A Definition identifies a service's definition. An old record has only the image.
type Definition struct {
	spec.Image
	Digest   string `json:"digest,omitempty"`
	Replicas int    `json:"replicas,omitempty"`
}

// Arrived has the locations to which the last move or restore has brought data.
type Arrived struct {
	Revision  int      `json:"revision"`
	Locations []string `json:"locations"`
}

// Covers reports whether a location has got its data for a revision.
func (a Arrived) Covers(revision int, location string) bool {
	return revision != 0 && revision == a.Revision && slices.ContainsFunc(a.Locations, func(brought string) bool { return spec.IsBelow(brought, location) })
}

// A WriteClaim has the places that a service may write to. It stays after the service has left, for a group that adopts the data.
type WriteClaim struct {
	Places   []spec.MountedPlace `json:"places"`
	HasEnded bool                `json:"hasEnded,omitempty"`
}

// Covers reports whether the claim is in force for a place.
func (c WriteClaim) Covers(p spec.MountedPlace) bool {
	return !c.HasEnded && Data{Places: c.Places}.Has(p.Location)
}

// Data says where a service keeps its data.
type Data struct {
	Repository string              `json:"repository"` // of its image
	Places     []spec.MountedPlace `json:"places"`     // that it can write to, or once could
	Targets    []string            `json:"targets"`    // of all its mounts
	// Writable are the paths below project.FilesDir that it could write to, in any revision.
	Writable []string `json:"writable"`
	// ArrivedFor is the revision for which a move or a restore has brought its data, until it has started.
	ArrivedFor int `json:"arrivedFor,omitempty"`
	// Succeeds is the service whose place this service has taken without its data.
	Succeeds string `json:"succeeds,omitempty"`
	// SettledIn is the first document that has started other services since this service left. A successor
	// comes no later: a turn that only stops services may be followed by another revision.
	SettledIn string `json:"settledIn,omitempty"`
	// Deleted are the volumes of Places that were once missing. Compose may have created them again, empty.
	Deleted []string `json:"deleted,omitempty"`
	// File says of each place whether it has its data. boxd and noded read that too.
	datarecord.File
	Unknown codec.Unknown `json:",embed"`
}

// Has reports whether one of the places is at a location.
func (d Data) Has(location string) bool {
	return slices.ContainsFunc(d.Places, func(p spec.MountedPlace) bool { return p.Location == location })
}

// Volumes are the last anonymous volume that a service had at each target, by the number of its container.
type Volumes map[string][]mount.Mount

// At returns "" if that container never had a volume at the target.
func (v Volumes) At(number, target string) string {
	return lists.First(v[number], func(m mount.Mount) bool { return path.Clean(m.Target) == target }).Source
}

// With returns a copy in which a container has a volume.
func (v Volumes) With(number string, p spec.MountedPlace) Volumes {
	if v.At(number, p.Target) == p.Volume {
		return v
	}
	next := cloneMap(v)
	others := Without(v[number], func(m mount.Mount) bool { return path.Clean(m.Target) == p.Target })
	next[number] = append(others, mount.Mount{Type: mount.TypeVolume, Source: p.Volume, Target: p.Target, ReadOnly: p.ReadOnly})
	return next
}

// Consents has the revisions whose consents the node has seen.
type Consents struct {
	Document string `json:"document"` // the last that the node has run
	Open     []int  `json:"open"`     // the revisions whose consents came with Document
	Spent    []int  `json:"spent"`
}

// DocumentImages are the images that a revision has used on the node.
type DocumentImages struct {
	Document string   `json:"document"`
	Images   []string `json:"images"`
	// HasFailed says that the node has gone back from this revision to an earlier revision.
	HasFailed bool `json:"hasFailed,omitempty"`
	// WasDown says that one of its sites gave no answer when the next trial began.
	WasDown bool `json:"wasDown,omitempty"`
}

// A Run is how a service was last started.
type Run struct {
	DefinitionID string `json:"part,omitempty"`
	// Fingerprint identifies the definition from which Compose has made the containers with ConfigHash.
	Fingerprint string       `json:"fingerprint,omitempty"`
	ConfigHash  string       `json:"configHash,omitempty"`
	Images      []spec.Image `json:"images,omitempty"` // the last that it has run, oldest first
	IsMigration bool         `json:"isMigration,omitempty"`
	HasFailed   bool         `json:"hasFailed,omitempty"` // as a migration, whose containers were then removed
	DependsOn   []string     `json:"dependsOn,omitempty"`
	// MigratesUntil is the deadline of the trial that has started it as a migration, or with a new image on its data.
	MigratesUntil time.Time `json:"migratesUntil,omitzero"`
	// Preparation stays until it is known to have ended well, or until the data is replaced.
	Preparation Preparation `json:"preparation,omitzero"`
	// KeepsImage says that it runs the image of a failed revision.
	KeepsImage  bool          `json:"keepsImage,omitempty"`
	HasLeft     bool          `json:"hasLeft,omitempty"` // a plan has been without it since
	AdoptedFrom string        `json:"adoptedFrom,omitempty"`
	Unknown     codec.Unknown `json:",embed"`
}

// A TrialRecord is what the last trial is judged by, and what it has done that its revert cannot undo.
type TrialRecord struct {
	Document   string `json:"document"`
	Assignment string `json:"assignment"` // tells a resumed trial from the next turn for the same document
	Partial    bool   `json:"partial,omitempty"`
	Reverted   bool   `json:"reverted,omitempty"`

	Healthy    []string  `json:"healthy,omitempty"`    // the services that ran and worked BEFORE it
	MayMigrate []string  `json:"mayMigrate,omitempty"` // as they start, so that they get the whole timeout
	NewWriters []string  `json:"newWriters,omitempty"` // that it gives another image on their data
	ReadySince time.Time `json:"readySince,omitzero"`  // when the changed services first worked

	// Answered has the domains whose containers on this node answered BEFORE it, once HasVisited is set.
	Answered   []string `json:"answered,omitempty"`
	HasVisited bool     `json:"hasVisited,omitempty"`
	// Served has the open ports that its changed services had BEFORE it, from then on too.
	Served map[string]Served `json:"served,omitempty"`
	// MayChangeData says that it runs a migration or a new image, or brings other data. An earlier image may not understand the result.
	MayChangeData bool `json:"mayChangeData,omitempty"`

	Began   time.Time `json:"began,omitzero"` // zero once its crashes have been reported
	Crashes []Crash   `json:"crashes,omitempty"`
	Doubts  []string  `json:"doubts,omitempty"` // a sentence for each thing that it has accepted without having seen it work

	// Successions has, by service, what its new containers are owed and compared with.
	Successions map[string]Succession `json:"successions,omitempty"`

	Donors  []Donor           `json:"donors,omitempty"`
	Traces  []string          `json:"traces,omitempty"` // a sentence for each migration that it has begun
	Output  map[string]string `json:"output,omitempty"` // the last of the services that failed, redacted
	Unknown codec.Unknown     `json:",embed"`
}

// A Succession ties the new containers of a service to the files that its old container has in no mount.
type Succession struct {
	Container string `json:"container"` // the ID of the old container
	// Fills are the targets of the new, empty mounts that have yet to get the old container's files at those paths.
	Fills []string `json:"fills,omitempty"`
	// IsUpgrade says that the service gets another image or other settings on its data, and so may look for it at another path.
	IsUpgrade bool `json:"isUpgrade,omitempty"`
	// NewVolumes are the targets that may get their first anonymous volume. An image declares one where it looks for its data.
	NewVolumes []string `json:"newVolumes,omitempty"`
}

// A Donor is a container of `docker compose up` that a trial replaces, and that its revert brings back.
type Donor struct {
	Name      string          `json:"name"`
	Service   string          `json:"service"`
	Image     spec.Image      `json:"image"`
	WasActive bool            `json:"wasActive,omitempty"`
	Inspected json.RawMessage `json:"inspected"` // as the engine has described it
	Taken     time.Time       `json:"taken"`
}

// Clone returns a record whose maps can be changed. None of them is nil.
func (r Record) Clone() Record {
	r.Data, r.Volumes, r.Runs = cloneMap(r.Data), cloneMap(r.Volumes), cloneMap(r.Runs)
	r.Writers, r.KeptDefinitions, r.Adopted = cloneMap(r.Writers), cloneMap(r.KeptDefinitions), cloneMap(r.Adopted)
	r.Restores, r.Trial.Successions = cloneMap(r.Restores), maps.Clone(r.Trial.Successions)
	r.Claims, r.Settled = cloneMap(r.Claims), cloneMap(r.Settled)
	return r
}

func cloneMap[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return maps.Clone(m)
}

// Without is slices.DeleteFunc on a copy.
func Without[S ~[]E, E any](all S, drop func(E) bool) S {
	return slices.DeleteFunc(slices.Clone(all), drop)
}

// Note brings the record up to date with the containers, which come newest first. What they say wins.
func (r Record) Note(containers Containers) {
	started := map[string]Containers{}
	for _, c := range containers {
		if c.HasStarted {
			started[c.Service] = append(started[c.Service], c)
		}
	}
	for name, own := range started {
		r.NoteStart(own, Start{IsOwn: func(h History) bool { return h.Service == name }})
	}
}

// A Start is what a History needs to know of a service's start.
type Start struct {
	Stamps    map[string]string  // Facts.Stamps from just before, if they are known
	IsOwn     func(History) bool // see Owns
	IsOnTrial bool
}

// NoteStart records the places and the image of one service's containers, which have started or are about to.
func (r Record) NoteStart(containers Containers, start Start) {
	name, image := containers[0].Service, containers[0].Image
	before := r.Data[name]
	now := Data{Repository: image.Repository(), Writable: slices.Clone(before.Writable), Succeeds: before.Succeeds, File: before.File, Unknown: before.Unknown}
	for _, c := range containers {
		now.Targets = append(now.Targets, c.Targets...)
		for _, p := range c.Mounts {
			if p.IsAnonymous() {
				r.Volumes[name] = r.Volumes[name].With(c.Number, p)
			}
			neverWritable := p.ReadOnly && !before.Has(p.Location)
			p.IsSystem = p.IsSystem && !r.IsAdopted(p)
			if p.IsSystem || neverWritable || slices.Contains(now.Places, p) {
				continue
			}
			now.Places = append(now.Places, p)
			if p.Shipped != "" {
				now.Writable = append(now.Writable, p.Shipped)
			}
			if !p.ReadOnly {
				r.noteWriter(p.Location, History{Service: name, Image: image, Stamp: start.Stamps[p.Location], IsUnproven: start.IsOnTrial}, start.IsOwn)
			}
		}
	}
	slices.SortFunc(now.Places, func(a, b spec.MountedPlace) int {
		return cmp.Or(cmp.Compare(a.Target, b.Target), cmp.Compare(a.Source, b.Source))
	})
	slices.Sort(now.Targets)
	slices.Sort(now.Writable)
	now.Targets, now.Writable = slices.Compact(now.Targets), slices.Compact(now.Writable)
	r.Data[name] = now

	run := r.Runs[name]
	run.Images, run.HasLeft = withImage(run.Images, image), false
	r.Runs[name] = run
}

// IsAdopted reports whether a place was another project's data, which it stays even in a system directory.
func (r Record) IsAdopted(p spec.MountedPlace) bool {
	for _, adopted := range r.Adopted {
		if spec.IsBelow(adopted.Location, p.Location) {
			return true
		}
	}
	return false
}

// NoteDeleted must be stored BEFORE Compose creates anything, which includes the missing volumes of all services.
func (r Record) NoteDeleted(existing map[string]Volume) {
	for name, d := range r.Data {
		for _, p := range d.Places {
			_, exists := existing[p.Volume]
			if p.Volume != "" && !exists && !slices.Contains(d.Deleted, p.Volume) {
				d.Deleted = append(slices.Clone(d.Deleted), p.Volume)
				r.Data[name] = d
			}
		}
	}
}

// NoteArrival keeps a service from being taken back to another place that it once had here, and from starting
// empty if the volume is deleted first.
func (r *Record) NoteArrival(a Arrival) {
	if r.Arrived.Revision != a.Revision {
		r.Arrived = Arrived{Revision: a.Revision}
	}
	r.Arrived.Locations = append(Without(r.Arrived.Locations, func(location string) bool { return location == a.Location }), a.Location)
	r.Reclaim(a.Location)
	if !a.IsOfProject && a.Place.Volume == "" {
		r.Cede(a.Location)
	}
	for name, d := range r.Data { // several services may share the volume
		d.Deleted = Without(d.Deleted, func(volume string) bool { return volume == a.Place.Volume })
		r.Data[name] = d
	}
	d := r.Data[a.Service]
	d.Places = append(Without(d.Places, func(p spec.MountedPlace) bool { return p.Target == a.Place.Target }), a.Place)
	d.ArrivedFor = a.Revision
	r.Data[a.Service] = d
	if run, hasRun := r.Runs[a.Service]; hasRun {
		run.Preparation = Preparation{}
		r.Runs[a.Service] = run
	}
	if a.Place.IsAnonymous() {
		r.Volumes[a.Service] = r.Volumes[a.Service].With("1", a.Place)
	}
	maps.DeleteFunc(r.Writers, func(location string, _ []History) bool { return spec.IsBelow(a.Location, location) })
}

// HasJustArrived reports whether a move or a restore has filled a location, for a service that has not started since.
func (r Record) HasJustArrived(location string) bool {
	for _, d := range r.Data {
		if r.Arrived.Covers(d.ArrivedFor, location) {
			return true
		}
	}
	return false
}

// IsCeded reports whether a location is in Ceded, or below one of its directories.
func (r Record) IsCeded(location string) bool {
	return slices.ContainsFunc(r.Ceded, func(dir string) bool { return spec.IsBelow(dir, location) })
}

// Cede adds a location to Ceded.
func (r *Record) Cede(location string) {
	if !r.IsCeded(location) {
		r.Ceded = append(slices.Clip(r.Ceded), location)
	}
}

// Reclaim takes a location out of Ceded, when its content has been replaced or deleted.
func (r *Record) Reclaim(location string) {
	r.Ceded = Without(r.Ceded, func(ceded string) bool { return spec.IsBelow(location, ceded) })
}

// MountPoints returns the paths that the engine makes in a place for the mounts below it.
func (r Record) MountPoints() map[string]bool {
	points := map[string]bool{}
	for _, d := range r.Data {
		for _, p := range d.Places {
			for _, target := range d.Targets {
				if rest, isInside := spec.Below(p.Target, target); isInside && rest != "" {
					points[path.Join(p.Path, rest)] = true
				}
			}
		}
	}
	return points
}
