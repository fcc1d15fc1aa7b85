package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file finds the data that a service would no longer see with its next definition. A trial
// needs consent for that. A revert has nobody to ask, so the service keeps those mounts.

// A loss is a place with data that a service would not find there.
type loss struct {
	place
	owner string // the service that wrote it, which has another name after a rename
}

func (v *survey) losses(ctx context.Context, s service) []loss {
	return slices.DeleteFunc(v.leftBehind(s), func(l loss) bool { return !v.isWritten(ctx, l.place) })
}

// leftBehind returns the places that are losses if they have data.
func (v *survey) leftBehind(s service) (losses []loss) {
	if s.Once { // the data that it changes is that of another service
		return nil
	}
	mounts, own := v.mountsOf(s), v.records[s.Name]
	for _, p := range own.Places {
		for _, lost := range unreachable(p, own.Targets, mounts) {
			losses = append(losses, loss{lost, s.Name})
		}
	}
	return append(v.lossesOfRename(s, mounts), losses...)
}

// stopWriters stops whatever could still write to an empty place that a service leaves behind. Only
// AFTER that is the place known to be empty: many programs save their data when they exit.
func (r *run) stopWriters(ctx context.Context, s service) error {
	for _, l := range r.leftBehind(s) {
		if r.isWritten(ctx, l.place) {
			continue
		}
		if err := r.stop(ctx, l.owner); err != nil {
			return fmt.Errorf("cannot stop service %s: %w", l.owner, err)
		}
	}
	return nil
}

// refuseLateLosses ends a trial if a service has written, since refuseLosses, to a place that it leaves behind.
func (r *run) refuseLateLosses(ctx context.Context, s service) error {
	if !s.changed || s.consent.EmptyVolumes {
		return nil
	}
	if err := r.stopWriters(ctx, s); err != nil {
		return err
	}
	if problems := r.lossProblems(ctx, s); len(problems) > 0 {
		return errors.New("it " + problems[0].Text)
	}
	return nil
}

// unreachable returns a place, or the parts of it, that a container with some mounts would not see.
// before are the targets that its predecessor had.
func unreachable(p place, before []string, mounts []wantedMount) (lost []place) {
	var over wantedMount // the one that has the place's target in it
	for _, m := range mounts {
		if isBelow(m.target, p.Target) && len(m.target) > len(over.target) {
			over = m
		}
	}
	rest, _ := below(over.target, p.Target)
	isTakenOver := over.target == p.Target && over.location == ""
	if !isTakenOver && (over.location == "" || path.Join(over.location, rest) != p.location()) {
		hasMoved := slices.ContainsFunc(mounts, func(m wantedMount) bool { return m.location != "" && isBelow(m.location, p.location()) })
		if hasMoved && over.target != p.Target {
			return nil
		}
		return []place{p}
	}
	for _, m := range mounts {
		rest, isInside := below(p.Target, m.target)
		if !isInside || rest == "" || slices.Contains(before, m.target) || m.location == path.Join(p.location(), rest) {
			continue
		}
		hidden := p
		hidden.Target, hidden.Subpath = m.target, path.Join(p.Subpath, rest)
		lost = append(lost, hidden)
	}
	return lost
}

// lossesOfRename takes a new service for the successor of one that goes and had data at the same
// target. So is a service that comes back for its own successor.
func (v *survey) lossesOfRename(s service, mounts []wantedMount) (losses []loss) {
	if slices.ContainsFunc(v.containersOf(s.Name), hasStarted) {
		return nil
	}
	var mounted []string
	for _, other := range v.services {
		for _, m := range v.mountsOf(other) {
			mounted = append(mounted, m.location)
		}
	}
	own := v.records[s.Name]
	isNew := len(own.Targets) == 0 || v.wentEarlier(own) // a service may get a name that it once had
	for _, name := range slices.Sorted(maps.Keys(v.records)) {
		old := v.records[name]
		maySucceed := isNew || old.Succeeds == s.Name
		if v.wentEarlier(old) || !maySucceed || v.wants(name) {
			continue
		}
		for _, p := range old.Places {
			hasTarget := slices.ContainsFunc(mounts, func(m wantedMount) bool {
				return m.target == p.Target && !m.readOnly && !m.borrowed && m.location != types.VolumeTypeTmpfs
			})
			if hasTarget && !slices.Contains(mounted, p.location()) {
				losses = append(losses, loss{p, name})
			}
		}
	}
	return losses
}

// wentEarlier reports whether a service had left the node before this document.
func (v *survey) wentEarlier(r record) bool { return r.SettledIn != "" && r.SettledIn != v.document }

func (v *survey) wants(name string) bool {
	return slices.ContainsFunc(v.services, func(s service) bool { return s.Name == name })
}

var errWritten = errors.New("it has data")

// isWritten reports whether a place has anything but directories and the project's own files. In doubt it has.
func (v *survey) isWritten(ctx context.Context, p place) bool {
	if name, isShipped := v.shipped(p); isShipped {
		return v.seeds().isWritten(name)
	}
	if p.Volume != "" {
		found, err := v.Docker.Client().VolumeInspect(ctx, p.Volume, client.VolumeInspectOptions{})
		if errdefs.IsNotFound(err) || found.Volume.Options["type"] == "tmpfs" {
			return false
		}
		if err != nil || found.Volume.Options["device"] != "" { // it is mounted only while a container runs
			return true
		}
	}
	mountPoints := v.mountPoints()
	err := filepath.WalkDir(p.dir(), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && isContent(entry) && !mountPoints[name] {
			return errWritten
		}
		if name != p.dir() && errors.Is(err, fs.ErrNotExist) { // the service is at work
			return errWritten
		}
		return err
	})
	return err != nil && !errors.Is(err, fs.ErrNotExist)
}

func isContent(entry fs.DirEntry) bool {
	return entry.Type().IsRegular() || entry.Type() == fs.ModeSymlink
}

// mountPoints returns the paths that the engine makes in a place for the mounts below it.
func (v *survey) mountPoints() map[string]bool {
	points := map[string]bool{}
	for _, r := range v.records {
		for _, p := range r.Places {
			for _, target := range r.Targets {
				if rest, isInside := below(p.Target, target); isInside && rest != "" {
					points[path.Join(p.dir(), rest)] = true
				}
			}
		}
	}
	return points
}

func (v *survey) describe(p place) string {
	name, isShipped := v.shipped(p)
	switch {
	case isShipped:
		return describeShipped(name)
	case isGenerated(p.Volume):
		return "the anonymous volume " + path.Join(p.Volume[:12], p.Subpath)
	case p.Volume != "":
		return "the volume " + path.Join(p.Volume, p.Subpath)
	}
	return path.Join(p.Source, p.Subpath)
}

func (v *survey) lossProblems(ctx context.Context, s service) (problems []project.Problem) {
	if text := v.lostVolume(ctx, s); text != "" {
		problems = append(problems, project.Problem{Service: s.Name, Text: text, Fatal: true})
	}
	if s.consent.EmptyVolumes {
		return problems
	}
	for _, l := range v.losses(ctx, s) {
		writer := "it"
		if l.owner != s.Name {
			writer = "service " + l.owner
		}
		text := fmt.Sprintf("would start without what %s wrote to %s, at %s; mount that there again, or give it up with --empty-volumes %s", writer, v.describe(l.place), l.Target, s.Name)
		problems = append(problems, project.Problem{Service: s.Name, Text: text, Fatal: true})
	}
	return problems
}

// keepData gives the services the mounts that they would lose without consent.
func (v *survey) keepData(ctx context.Context) error {
	for i, s := range v.services {
		losses := v.losses(ctx, s)
		if s.consent.EmptyVolumes {
			if err := v.giveUp(s, losses); err != nil {
				return err
			}
			continue
		}
		kept := map[string]bool{} // by target
		for _, l := range losses {
			theirs := v.records[l.owner]
			wasRenamed := theirs.Succeeds == s.Name && theirs.Repository == repositoryOf(field[string](s.Definition, "image"))
			isOwn := l.owner == s.Name || wasRenamed
			if !isOwn || kept[l.Target] {
				continue
			}
			if l.owner != s.Name && l.isAnonymous() {
				if err := handOverVolumes(v.local, l.owner, s.Name, l.Target); err != nil {
					return err
				}
			}
			v.warnf(v.local, "service %s keeps %s at %s, because it has data that a later revision wrote", s.Name, v.describe(l.place), l.Target)
			kept[l.Target], v.services[i] = true, v.withMount(v.services[i], l.place)
		}
	}
	return nil
}

// giveUp forgets places. A standby's container may not start for long, and would be taken back to them.
func (v *survey) giveUp(s service, losses []loss) error {
	own := v.records[s.Name]
	own.Places = slices.DeleteFunc(slices.Clone(own.Places), func(p place) bool {
		return slices.ContainsFunc(losses, func(l loss) bool { return l.place == p })
	})
	for _, l := range losses {
		own.Targets = append(own.Targets, l.Target)
		if theirs := v.records[l.owner]; l.owner != s.Name {
			own.Succeeds, theirs.Succeeds = l.owner, ""
			v.records[l.owner] = theirs
			if err := v.saveRecord(l.owner); err != nil {
				return err
			}
		}
	}
	v.records[s.Name] = own
	if err := v.forgetDeleted(s); err != nil {
		return err
	}
	return v.saveRecord(s.Name)
}

// withMount returns a service that has a place instead of its own mount at that target.
func (v *survey) withMount(s service, p place) service {
	s.Definition, s.Resources = maps.Clone(s.Definition), maps.Clone(s.Resources)
	entry := volumeEntry{Type: types.VolumeTypeVolume, Target: p.Target, ReadOnly: p.ReadOnly}
	name, isShipped := v.shipped(p)
	switch {
	case p.isAnonymous():
	case p.Volume != "":
		entry.Source, entry.Volume.Subpath = "kept."+p.Volume, p.Subpath
		volumes := object{entry.Source: encode(resource{Name: p.Volume, External: true})}
		maps.Copy(volumes, s.Resources["volumes"])
		s.Resources["volumes"] = volumes
	case isShipped:
		entry.Type, entry.Source = types.VolumeTypeBind, filesPrefix+name
	default:
		entry.Type, entry.Source = types.VolumeTypeBind, path.Join(p.Source, p.Subpath)
	}
	entries := slices.DeleteFunc(field[[]object](s.Definition, "volumes"), func(o object) bool { return path.Clean(field[string](o, "target")) == p.Target })
	s.Definition["volumes"] = encode(append(entries, field[object](object{"": encode(entry)}, "")))
	if tmpfs := field[[]string](s.Definition, "tmpfs"); tmpfs != nil {
		s.Definition["tmpfs"] = encode(slices.DeleteFunc(tmpfs, func(t string) bool { return strings.HasPrefix(t+":", p.Target+":") }))
	}
	return s
}
