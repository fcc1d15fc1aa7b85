package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// KeptRevisions covers a group's history, and the revision that it would revert to.
const KeptRevisions = 21

// A History says which image of a service has written a location.
//
// An image that starts on data may convert it, or may refuse it and exit. The stamp tells the two apart: while
// the location has the stamp that it had before Image started, the images of Before can still read it.
type History struct {
	Service string     `json:"service"`
	Image   spec.Image `json:"image"` // the last that has started
	// IsUnproven says that a trial has started Image, and has not seen it work.
	IsUnproven bool         `json:"isUnproven,omitempty"`
	Stamp      string       `json:"stamp,omitempty"`  // empty if it is not known
	Before     []spec.Image `json:"before,omitempty"` // the image that left the data with Stamp, or the zero value, and the images that have worked on it since
}

// IsUntouched reports whether data that has a stamp now is as Image has found it.
func (h History) IsUntouched(stamp string) bool {
	return stamp != "" && stamp == h.Stamp && len(h.Before) > 0
}

// Fits reports whether an image can read the data as Image has found it. If nobody knows who wrote that, each may try.
func (h History) Fits(image spec.Image) bool {
	return slices.ContainsFunc(h.Before, image.Is) || slices.Contains(h.Before, spec.Image{})
}

// Owns returns what selects a service's history: its own, or a history that it had under another name.
func Owns(r spec.Request, s spec.Service) func(History) bool {
	return func(h History) bool {
		wasRenamed := !r.Includes(h.Service) && h.Image.Repository() == s.Image.Repository()
		return h.Service == s.Name || wasRenamed
	}
}

// HistoryOf prefers the history that has the service's name, unless the service has had another name since.
func (r Record) HistoryOf(location, service string, isOwn func(History) bool) (History, bool) {
	all := r.Writers[location]
	at := slices.IndexFunc(all, func(h History) bool { return h.Service == service })
	if at < 0 || r.Runs[service].HasLeft {
		for i, h := range all { // the latest comes last
			if isOwn(h) {
				at = max(at, i)
			}
		}
	}
	if at < 0 {
		return History{}, false
	}
	return all[at], true
}

func (r Record) noteWriter(location string, next History, isOwn func(History) bool) {
	last, found := r.HistoryOf(location, next.Service, isOwn)
	switch {
	case !found:
		next.Before = []spec.Image{{}}
	case last.Image == next.Image && last.Service == next.Service:
		return
	case last.Image.Is(next.Image): // the later name may have a digest, which outlasts a prune
		next.Image.ID = cmp.Or(next.Image.ID, last.Image.ID)
		next.Stamp, next.Before, next.IsUnproven = last.Stamp, last.Before, last.IsUnproven
	case !last.IsUntouched(next.Stamp):
		next.Before = []spec.Image{last.Image}
	case last.IsUnproven, slices.ContainsFunc(last.Before, last.Image.Is):
		next.Before = last.Before
	default:
		next.Before = append(slices.Clone(last.Before), last.Image)
	}
	others := Without(r.Writers[location], func(h History) bool { return h.Service == last.Service || h.Service == next.Service })
	r.Writers[location] = append(others, next)
}

// NoteSettled takes a request that is in effect, or whose trial has seen its services work.
func (r Record) NoteSettled(request spec.Request) {
	if request.Partial || len(request.Services) == 0 {
		return
	}
	clear(r.Settled)
	for _, s := range request.Services {
		r.Settled[s.Name] = Definition{spec.Image{Name: s.Image.Name}, s.Digest, s.Replicas}
	}
}

// NoteWorking records that a trial has seen a service work, which is then no longer migrating.
func (r Record) NoteWorking(service string) {
	run := r.Runs[service]
	run.MigratesUntil = time.Time{}
	run.Preparation.HasWorked = run.Preparation.Kind != ""
	r.Runs[service] = run
	if run.KeepsImage { // the trial has only stopped or started it
		return
	}
	delete(r.KeptDefinitions, service)
	r.SetUnproven(service, false)
}

// SetUnproven sets IsUnproven in all histories of a service.
func (r Record) SetUnproven(service string, isUnproven bool) {
	for location, all := range r.Writers {
		if at := slices.IndexFunc(all, func(h History) bool { return h.Service == service }); at >= 0 {
			all = slices.Clone(all)
			all[at].IsUnproven = isUnproven
			r.Writers[location] = all
		}
	}
}

// withImage moves an image to the end of a list of at most KeptRevisions.
func withImage(images []spec.Image, image spec.Image) []spec.Image {
	if len(images) > 0 && images[len(images)-1] == image {
		return images
	}
	images = append(Without(images, image.Is), image)
	return images[max(0, len(images)-KeptRevisions):]
}
