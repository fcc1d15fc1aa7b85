package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/events"
	apiimage "github.com/moby/moby/api/types/image"

	"github.com/corebox-os/corebox/pkg/image"
)

// A lineage knows which images were built on which. Each step of a build is an image, too.
type lineage struct {
	all      []*image.Image
	children map[string]int // how many images were built on one, by its ID
}

func (a *API) lineage() (l lineage, err error) {
	l.all, err = a.Engine.Images.List()
	l.children = map[string]int{}
	for _, i := range l.all {
		l.children[i.Parent]++
	}
	return l, err
}

func unnamed(i *image.Image) bool { return len(i.Names)+len(i.Digests) == 0 }

// step says whether an image is only there because others were built on it.
func (l lineage) step(i *image.Image) bool { return unnamed(i) && l.children[i.ID.String()] > 0 }

// discard removes an image, and the steps below it that nobody needs any more unless keep is set.
func (a *API) discard(l lineage, i *image.Image, keep bool) (report []apiimage.DeleteResponse, err error) {
	for i != nil {
		if err := a.Engine.Images.Remove(i.ID); err != nil {
			return report, err
		}
		id, parent := i.ID.String(), i.Parent
		a.Engine.Events.Tell(events.ImageEventType, events.ActionDelete, id, map[string]string{"name": id})
		report = append(report, apiimage.DeleteResponse{Deleted: id})
		l.children[parent]--
		i = nil
		if at := slices.IndexFunc(l.all, func(other *image.Image) bool { return other.ID.String() == parent }); at >= 0 && !keep {
			if below := l.all[at]; unnamed(below) && l.children[parent] == 0 && a.unused(below, "", false) == nil {
				i = below
			}
		}
	}
	return report, nil
}

// removeImage takes a name away, and the image too when that was its last one and no other was
// built on it.
func (a *API) removeImage(w http.ResponseWriter, r *http.Request, what string) error {
	i, err := a.findFor(r, what)
	if id, notID := v1.NewHash(what); errors.Is(err, image.ErrUnreadable) && notID == nil && flag(r, "force") {
		i, err = &image.Image{ID: id}, nil
	}
	if err != nil {
		return err
	}
	l, err := a.lineage()
	if err != nil {
		return err
	}
	byName := ""
	if ref, err := image.Parse(what); err == nil && slices.Contains(slices.Concat(i.Names, i.Digests), image.Familiar(ref)) {
		byName = image.Familiar(ref)
	}
	if byName != "" && slices.ContainsFunc(i.Names, func(other string) bool { return other != byName }) {
		report, err := a.untag(i, withOrphanedDigests(i, byName)...)
		if err != nil {
			return err
		}
		return reply(w, http.StatusOK, report)
	}
	force, needed := flag(r, "force"), l.children[i.ID.String()] > 0
	if byName == "" && len(i.Names) > 1 && !force {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("conflict: unable to delete %s (must be forced) - image is referenced in multiple repositories", i.ID.Hex[:12]))
	}
	if byName == "" && needed {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("conflict: unable to delete %s (cannot be forced) - image has dependent child images", i.ID.Hex[:12]))
	}
	if err := a.unused(i, what, force); err != nil && !(force && byName != "") {
		return err
	}
	needed = needed || a.unused(i, what, byName == "") != nil // the files stay for its containers in any case
	report, err := a.untag(i, slices.Concat(i.Names, i.Digests)...)
	if err == nil && !needed {
		var deleted []apiimage.DeleteResponse
		deleted, err = a.discard(l, i, flag(r, "noprune"))
		report = append(report, deleted...)
	}
	if err != nil {
		return err
	}
	return reply(w, http.StatusOK, report)
}

// withOrphanedDigests returns a name, and the digests in its repository if it is the last tag there.
// They would remain as a row "<none>" in lists.
func withOrphanedDigests(i *image.Image, name string) []string {
	beside := func(names []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return repositoryOf(other) != repositoryOf(name) })
	}
	if !slices.Equal(beside(i.Names), []string{name}) {
		return []string{name}
	}
	return append([]string{name}, beside(i.Digests)...)
}

// repositoryOf returns a stored name without its tag or digest.
func repositoryOf(name string) string {
	repository, _, _ := strings.Cut(name[:strings.LastIndexByte(name, ':')], "@")
	return repository
}

// untag takes names of an image away.
func (a *API) untag(i *image.Image, names ...string) (report []apiimage.DeleteResponse, err error) {
	for _, name := range names {
		if err := a.Engine.Images.Untag(name); err != nil {
			return report, err
		}
		a.Engine.Events.Tell(events.ImageEventType, events.ActionUnTag, i.ID.String(), map[string]string{"name": name})
		report = append(report, apiimage.DeleteResponse{Untagged: name})
		for _, list := range []*[]string{&i.Names, &i.Digests} {
			*list = slices.DeleteFunc(*list, func(n string) bool { return n == name })
		}
	}
	return report, nil
}

// unused fails if a container needs an image; with force, one that runs.
func (a *API) unused(i *image.Image, what string, force bool) error {
	if ids := a.Engine.Unreadable(); len(ids) > 0 && !force {
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("conflict: unable to delete %s (must be forced) - container %s, whose record is unreadable, may be using it", i.ID.Hex[:12], ids[0]))
	}
	for _, c := range a.Engine.List() {
		r := c.Record()
		if !r.Needs(i.ID.String()) || force && !r.Running() {
			continue
		}
		how := "must be forced"
		if r.Running() {
			how = "cannot be forced"
		}
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("conflict: unable to remove repository reference %q (%s) - container %s is using its referenced image %s", what, how, r.ID[:12], i.ID.Hex[:12]))
	}
	return nil
}

func (a *API) pruneImages(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "dangling", "label", "label!", "until")
	if err != nil {
		return err
	}
	dangling, given, err := wanted.flag("dangling")
	if err != nil {
		return err
	}
	until, err := wanted.until()
	if err != nil {
		return err
	}
	l, err := a.lineage()
	if err != nil {
		return err
	}
	report := apiimage.PruneReport{ImagesDeleted: []apiimage.DeleteResponse{}}
	layers := a.layerUsage(l)
	heads := slices.DeleteFunc(slices.Clone(l.all), l.step)
	for _, i := range heads {
		if !until.IsZero() && i.Config.Created.IsZero() {
			continue // it is not known to be old enough
		}
		if (dangling || !given) && len(i.Names) > 0 || !wanted.labels(i.Config.Config.Labels) || !before(i.Config.Created.Time, until) || a.unused(i, "", false) != nil {
			continue
		}
		untagged, err := a.untag(i, slices.Concat(i.Names, i.Digests)...)
		if err != nil {
			return err
		}
		var deleted []apiimage.DeleteResponse
		if l.children[i.ID.String()] == 0 {
			if deleted, err = a.discard(l, i, false); err != nil {
				return err
			}
		}
		report.ImagesDeleted = slices.Concat(report.ImagesDeleted, untagged, deleted)
	}
	left, err := a.Engine.Images.List()
	if err != nil {
		return err
	}
	report.SpaceReclaimed = uint64(layers.without(left))
	a.tellPrune(events.ImageEventType, report.SpaceReclaimed)
	return reply(w, http.StatusOK, report)
}
