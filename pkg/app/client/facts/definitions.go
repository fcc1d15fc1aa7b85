package facts

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/internal/rewind"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file chooses the definitions that run on restored data. The plan then compares them with the present definitions, as for any verb.

func rewindable(p catalog.Project) (all rewind.Services) {
	for i, s := range p.Services {
		all = append(all, rewind.Service{Entry: p.Manifest.Services[i], Service: s})
	}
	return all
}

func (r *restoration) chooseDefinitions(ctx context.Context, sources []source) error {
	first, isNew := sources[0], r.Catalog.InEffect(r.group).Digest == ""
	if !isNew {
		defer r.skipKnownMigrations(ctx)
	}
	for _, name := range r.project.WithBackups() {
		if isNew && len(r.change.Intent.Services) > 0 && !slices.Contains(r.restored, name) {
			r.notef("service %s is not restored; %s brings its data back", name, r.Catalog.Words.Quote("restore", r.group, name))
		}
	}
	_, isRecorded := first.recorded(first.service)
	lacksDefinition := !isRecorded || first.Group != r.group || first.written.Revision == 0
	if isNew && (r.DataOnly || lacksDefinition || !first.isForeign) {
		r.skipMigrationsOfNewGroup(first)
	}
	switch {
	case r.DataOnly:
		r.notef("all services keep their definitions")
		return nil
	case r.file.Text != nil && (!isNew || r.change.Intent.Source.Pull):
		r.notef("the services get the definitions of the file")
		return nil
	case lacksDefinition:
		r.notef("the snapshot has no definition of service %s, so its image and its restore command must still fit the data", first.service)
		return nil
	}
	if err := r.checkImages(ctx, sources); err != nil {
		return err
	}
	r.notef("revision %d has written that data", first.written.Revision)
	takesOnlyCode := first.isForeign || isNew
	then := r.servicesThen(ctx, sources, takesOnlyCode)
	if takesOnlyCode {
		if err := r.checkTargets(then); err != nil {
			return err
		}
		return r.rewind(ctx, r.onlyCode(then), r.overrides().Downgrade, r.project.Manifest.Source)
	}
	return r.rewind(ctx, then, r.overrides().Downgrade, r.sourceOr(ctx, first.written.Manifest.Source))
}

func (r *restoration) checkImages(ctx context.Context, sources []source) error {
	oldest := slices.MinFunc(sources, func(a, b source) int { return backupset.Compare(a.Snapshot, b.Snapshot) })
	for _, from := range sources {
		own, isKnown := from.recorded(from.service)
		if !isKnown || oldest.written == nil || oldest.written.Revision == from.written.Revision {
			continue
		}
		earlier, isKnown := oldest.recorded(from.service)
		for _, e := range oldest.written.Manifest.Services {
			if e.Name == from.service && !isKnown {
				earlier, _ = r.Catalog.Service(ctx, r.group, e.DefinitionID) // it may have left the history
			}
		}
		if err := (plan.OldestSnapshot{ID: oldest.ID, Service: oldest.service}).CheckImage(earlier, own); err != nil {
			return err
		}
	}
	return nil
}

func (r *restoration) checkTargets(then rewind.Services) error {
	for _, now := range r.project.Only(r.restored) {
		old, existed := then.Find(now.Name)
		if !existed {
			continue
		}
		if err := r.choice().CheckTargets(now, old.Service); err != nil {
			return err
		}
	}
	return nil
}

// sourceOr returns the ID of some Compose files if the store still has them, and else the ID of the project's present files.
func (r *restoration) sourceOr(ctx context.Context, id string) string {
	if !r.Catalog.HasDefinition(ctx, r.group, id) {
		return r.project.Manifest.Source
	}
	return id
}

// servicesThen returns the services of the first snapshot's revision. A snapshot has the definitions of its own node, and the
// store may have the others. A definition that cannot be had stays as it is now.
func (r *restoration) servicesThen(ctx context.Context, sources []source, takesOnlyCode bool) (then rewind.Services) {
	for _, e := range sources[0].written.Manifest.Services {
		s, _ := r.Catalog.Service(ctx, r.group, e.DefinitionID) // it may have left the history
		for _, from := range sources {
			recorded, exists := from.recorded(e.Name)
			isOwn := from.service == e.Name
			if exists && (isOwn || !slices.Contains(r.restored, e.Name) && from.written.Revision == sources[0].written.Revision) {
				s = recorded
			}
		}
		old := rewind.Service{Entry: e, Service: s}
		now, exists := rewindable(r.project).Find(e.Name)
		hasImages := s.Name != "" && r.hasImages(ctx, s)
		switch {
		case hasImages && (takesOnlyCode || !s.LacksFiles()):
			then = append(then, old)
		case hasImages && exists:
			r.notef("service %s keeps its present files and settings: neither the snapshot nor the history has its files of then", e.Name)
			then = append(then, now.WithImageOf(old))
		case exists:
			r.notef("service %s cannot go back: the cluster does not have its definition or its built image of then", e.Name)
			then = append(then, now)
			if now.Once && len(r.project.Uncovered(e.Name, r.restored)) == 0 { // otherwise it sets up volumes of its own
				r.skip(e.Name)
			}
		}
	}
	return then
}

// hasImages reports whether the replicas have a service's images that no registry has.
func (r *restoration) hasImages(ctx context.Context, s project.Service) bool {
	missing := catalog.BlobsOf(project.Service{Images: s.WithBackupOf(project.Service{}).Images})
	drop := func(m project.Manifest) {
		for _, e := range m.Services {
			missing = slices.DeleteFunc(missing, func(digest string) bool { return slices.Contains(e.Blobs, digest) })
		}
	}
	drop(r.project.Manifest)
	for _, old := range r.Catalog.Groups[r.group].Revisions {
		if len(missing) > 0 {
			m, _ := r.Catalog.Manifest(ctx, r.group, old) // then they count as missing
			drop(m)
		}
	}
	return len(missing) == 0
}

// onlyCode is for another cluster, whose addresses and passwords must not replace this cluster's. A migration
// whose files or command have changed since then is left for the next deploy.
func (r *restoration) onlyCode(then rewind.Services) (all rewind.Services) {
	for _, s := range rewindable(r.project) {
		old, existed := then.Find(s.Name)
		if s.Once && (!existed || old.LacksFiles() || !reflect.DeepEqual(s.Sums(), old.Sums())) {
			r.skip(s.Name)
		}
		if !existed {
			all = append(all, s)
			continue
		}
		earlier := s.WithCodeOf(old)
		switch {
		case r.TrustsSnapshot || len(r.known.Unknown(earlier.Service)) == 0:
			s = earlier
		case s.Once:
			r.skip(s.Name)
		default:
			s = s.WithImageOf(old)
			r.notef("service %s keeps its present command; --trust-snapshot takes that of the snapshot", s.Name)
		}
		all = append(all, s)
	}
	return all
}

// rewind changes the plan's services, and says how. source has the Compose files of then.
func (r *restoration) rewind(ctx context.Context, then rewind.Services, downgrade []string, source string) error {
	request := rewind.Request{Now: rewindable(r.project), Then: then, Restored: r.restored, IsWhole: r.isWhole, Downgrade: downgrade}
	merged, err := request.Merge()
	if err != nil {
		return err
	}
	for _, s := range merged {
		err := r.choice().CheckKnown(s.Name, r.known.Unknown(s.Service))
		if err != nil && r.change.Intent.Verb == plan.Restore { // an undo takes its definitions from the history
			return err
		}
	}
	for _, s := range then {
		r.change.Earlier = append(r.change.Earlier, s.Service)
	}
	changes := request.Changes(merged)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		r.notef("service %s %s", name, changes[name])
	}
	p := &r.project
	if len(changes) > 0 && slices.EqualFunc(merged, then, rewind.Service.RunsLike) {
		p.Manifest.Source = source
	}
	p.Manifest.Services, p.Services = nil, nil
	for _, s := range merged {
		if s.Entry.DefinitionID == "" {
			s.Entry, err = r.Catalog.AddService(ctx, r.group, s.Service, s.Entry.Placement)
			if err != nil {
				return err
			}
		}
		now, exists := request.Now.Find(s.Name)
		if !exists || !now.RunsLike(s) {
			r.change.Rewound = append(r.change.Rewound, s.Name)
		}
		if !exists && r.to != "" {
			first, _ := merged.Find(r.restored[0])
			s.Entry.Constraints = first.Entry.Constraints
		}
		p.Manifest.Services, p.Services = append(p.Manifest.Services, s.Entry), append(p.Services, s.Service)
	}
	p.Draft.Text = p.Manifest.Encode()
	return nil
}

func (r *restoration) skip(migration string) {
	if !slices.Contains(r.skips, migration) {
		r.skips = append(r.skips, migration)
		r.notef("the migration %s does not run", migration)
	}
}

// skipMigrationsOfNewGroup lets a migration run only if another cluster's snapshot has the same, or if it has to fill volumes of its own.
func (r *restoration) skipMigrationsOfNewGroup(from source) {
	for _, s := range r.project.Services {
		old, _ := from.recorded(s.Name)
		setsUp := from.isForeign && old.HasSameCode(s)
		fillsVolumes := slices.ContainsFunc(r.project.Uncovered(s.Name, r.restored), func(data string) bool { return strings.HasPrefix(data, "the volume ") })
		if s.Once && !setsUp && !fillsVolumes {
			r.skip(s.Name)
		}
	}
}

// skipKnownMigrations lets a migration run only if the operator's file is the first to have it, or if it has to fill empty volumes.
func (r *restoration) skipKnownMigrations(ctx context.Context) {
	known := slices.Concat(r.Catalog.ServicesAt(ctx, r.group, r.Catalog.InEffect(r.group)), r.Catalog.ServicesAt(ctx, r.group, r.Catalog.Groups[r.group].Latest()))
	for _, s := range r.project.Services {
		isKnown := r.file.Text == nil || slices.ContainsFunc(known, func(old project.Service) bool {
			return old.Summary() == s.Summary() && old.ImageDigest() == s.ImageDigest()
		})
		if s.Once && isKnown && !slices.Contains(r.overrides().EmptyVolumes, s.Name) {
			r.skip(s.Name)
		}
	}
}
