package apps

import (
	"context"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The steps of a directory run at the same time. This file finds the exceptions.

// A task is a step, with the groups that it waits for.
type task struct {
	step []catalog.Draft
	// needs are groups that must succeed first. follows are groups that may fail too.
	needs, follows []string
}

// tasks waits for no later step, so no two tasks wait for each other.
func (a *DirectoryChange) tasks(ctx context.Context) (all []task) {
	for at, step := range a.dir.Steps {
		t, d := task{step: step, needs: slices.Clone(step[0].After)}, step[0]
		for _, earlier := range slices.Concat(a.dir.Steps[:at]...) {
			if a.follows(ctx, d, earlier) {
				t.follows = append(t.follows, earlier.Group)
			}
		}
		comesLater := namesOf(slices.Concat(a.dir.Steps[at:]...))
		for _, g := range a.result.Groups {
			willRun := g.Outcome == Planned && slices.Contains(comesLater, g.Name)
			if len(step) == 1 && d.Text == nil && !willRun && a.maySucceed(g, d.Group) {
				t.needs = append(t.needs, g.Name)
			}
		}
		all = append(all, t)
	}
	return all
}

// follows reports whether a draft may use what an earlier one brings.
func (a *DirectoryChange) follows(ctx context.Context, d, earlier catalog.Draft) bool {
	switch {
	case d.Text == nil && len(d.Together) == 0 && !a.request.KeepGoing: // so that a failure deletes nothing
		return earlier.Text != nil
	case !mayMeet(d, earlier), len(d.Together) > 0:
		return false
	case a.plans[d.Group] == nil:
		return true
	case len(d.Services) == 0: // the coordinator keeps the order of configs
		return false
	}
	p, _ := a.client.groups().ProjectOf(ctx, d) // its plan has read it
	usesOthers := slices.ContainsFunc(p.Services, usesExternal)
	return usesOthers || len(earlier.Services) == 0 && slices.ContainsFunc(p.Services, mountsPathOfNode)
}

func usesExternal(s project.Service) bool {
	hasVolume := slices.ContainsFunc(s.Volumes(), func(v project.Resource) bool { return v.External })
	return hasVolume || slices.ContainsFunc(s.Networks(), func(n project.Network) bool { return n.External })
}

func mountsPathOfNode(s project.Service) bool {
	isOfNode := func(e project.VolumeEntry) bool { return e.Type == "bind" && path.IsAbs(e.Source) }
	isBound := func(v project.Resource) bool { return len(v.Options) > 0 }
	return slices.ContainsFunc(s.VolumeEntries(), isOfNode) || slices.ContainsFunc(s.Volumes(), isBound)
}

// maySucceed reports whether a group may be a deleted one under another name, because it has come with that deletion and never run.
func (a *DirectoryChange) maySucceed(g GroupResult, deleted string) bool {
	isNew := g.File != "" && a.client.groups().Rollouts[g.Name].Stable.Digest == ""
	cameTogether := a.request.Ledger == nil || a.request.Ledger.CameTogether(g.Name, deleted)
	return isNew && (cameTogether || slices.Contains(a.dir.Formers[g.Name], deleted))
}
