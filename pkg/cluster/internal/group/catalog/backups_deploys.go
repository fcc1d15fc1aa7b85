package catalog

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file is what a deploy or a move does about backups.

// BackUpBefore saves the data that the steps which were given to Agree may change.
func (t Transfers) BackUpBefore(ctx context.Context, d Draft) error {
	if !project.IsManifest(d.Text) {
		return nil
	}
	if len(t.InEffect(d.Group).Services) == 0 {
		return t.checkKeptData(ctx, d)
	}
	d, err := t.Place(ctx, d)
	if err != nil {
		return err
	}
	if err := t.backUpBefore(ctx, d); err != nil {
		return fmt.Errorf("group %s was left as it is, because the change cannot be undone and its backup has failed; fix that, or go on without one with --no-backup: %w", d.Group, err)
	}
	return nil
}

// checkKeptData is for a group that was removed. Its data may have stayed, and no backup can run without its services.
func (t Transfers) checkKeptData(ctx context.Context, d Draft) error {
	var last rollout.Revision
	for _, old := range t.Groups[d.Group].Revisions {
		if len(old.Services) > 0 && t.WasDone(d.Group, old) {
			last = old
		}
	}
	if last.Number == 0 {
		return nil
	}
	then := plan{parts: t.servicesAt(ctx, d.Group, last)}
	names := slices.DeleteFunc(then.withBackups(), func(name string) bool { return slices.Contains(t.EmptyVolumes, name) })
	if len(names) == 0 {
		return nil
	}
	next, err := t.planOf(ctx, d)
	if err != nil {
		return err
	}
	advice := fmt.Sprintf("if its data is gone, bring it back with 'nodectl group restore %s -f FILE'", d.Group)
	for _, s := range next.parts {
		at := slices.IndexFunc(then.parts, func(old project.Service) bool { return old.Name == s.Name })
		migrates := s.Once && (at < 0 || !isSameCode(then.parts[at], s))
		upgrades := len(s.Data) > 0 && at >= 0 && then.parts[at].ImageDigest() != s.ImageDigest()
		if migrates || upgrades {
			const format = "group %s was removed, so no backup can be taken before service %s changes the data that it has left; " +
				"first start it as it was with 'nodectl group rollback %[1]s --to %[3]d'; %s; --no-backup goes on without one"
			return fmt.Errorf(format, d.Group, s.Name, last.Number, advice)
		}
	}
	t.warn(d.Group, []string{"it was removed, so it starts without a backup first; " + advice})
	return nil
}

// OfferRestore tells Warn if a service that has no data on its node has some in a backup. It is silent about a
// repository that it cannot read: a new application has none yet, and TryRepositories reports the rest.
func (t Transfers) OfferRestore(ctx context.Context, d Draft, service, node string) {
	const emptyDirectory = 4096 // bytes
	p, _, err := t.planFor(ctx, d, []string{service})
	if err != nil || t.allowed != nil || slices.Contains(t.EmptyVolumes, service) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	all, _ := t.list(ctx, p, service, node)
	for _, s := range slices.Backward(transfer.Owner{Group: d.Group, Service: service}.Complete(all)) {
		mounts := slices.DeleteFunc(slices.Clone(s.Paths), func(name string) bool { return !strings.HasPrefix(name, transfer.FilesPath) })
		isMeasured := s.Tag(transfer.BytesTag) != "" // in blocks, as by no backup of release 0.5.0
		if !isMeasured || s.Bytes() > int64(emptyDirectory*len(mounts)) {
			const format = "service %s has written no data on %s, but has the %s; if its data is gone, run 'nodectl group restore %s' instead"
			t.warn(d.Group, []string{fmt.Sprintf(format, service, node, describeSnapshot(s), d.Group)})
			return
		}
	}
}

func isSameCode(a, b project.Service) bool {
	return a.ImageDigest() == b.ImageDigest() && a.Summary().Digest == b.Summary().Digest
}

func (t Transfers) backUpBefore(ctx context.Context, d Draft) error {
	next, err := t.planOf(ctx, d)
	if err != nil {
		return err
	}
	p, err := t.inEffect(ctx, d.Group)
	if err != nil && len(next.withBackups()) > 0 { // otherwise the new revision may repair that
		return err
	}
	steps := t.irreversibleSteps(p, next)
	for _, name := range next.withBackups() {
		if len(steps) > 0 && p.index(name) >= 0 && !slices.Contains(p.withBackups(), name) {
			t.warn(d.Group, []string{"service " + name + " gets no backup before this change, because its backups begin only with this revision"})
		}
	}
	names := slices.DeleteFunc(p.withBackups(), func(name string) bool { return slices.Contains(t.EmptyVolumes, name) })
	mayChangeThem := slices.ContainsFunc(next.services(steps), func(s project.Service) bool {
		sharesData := slices.ContainsFunc(p.services(names), func(saved project.Service) bool { return s.SharedWith(saved) != "" })
		return s.Once || sharesData || len(next.entry(s.Name).After)+len(s.Beside) > 0
	})
	if len(names) == 0 || !mayChangeThem {
		return nil
	}
	t.Say(fmt.Sprintf("%s: backing up %s first", d.Group, strings.Join(names, " and ")))
	b := transfer.Backup{By: transfer.ByDeploy, Settings: map[string]project.Backup{}}
	failure := t.backUp(ctx, d.Group, names, b)
	for _, s := range next.services(names) {
		if settings := s.Tasks().Backup; settings != nil && !reflect.DeepEqual(settings, p.parts[p.index(s.Name)].Tasks().Backup) {
			settings.Keep = nil // nothing expires by a revision that may never be stored
			b.Settings[s.Name], b.Hidden = *settings, append(b.Hidden, s.Hidden...)
		}
	}
	switch {
	case failure == nil || len(b.Settings) == 0:
		return failure
	case t.allowed != nil:
		return fmt.Errorf("%w; that was with the settings in effect, and only an operator's deploy tries the new ones", failure)
	}
	t.Say(fmt.Sprintf("%s: %v; trying again with the new settings", d.Group, failure))
	return t.backUp(ctx, d.Group, names, b)
}

// irreversibleSteps returns their services. For a node that has shown no plan it goes by the definitions.
func (t Transfers) irreversibleSteps(now, next plan) []string {
	agreed := t.parts(next.draft.Group).agreed
	steps := slices.Concat(slices.Collect(maps.Values(agreed))...)
	for _, s := range next.parts {
		isUnknown := slices.ContainsFunc(t.NodesFor(next.draft.Selector, next.entry(s.Name).Placement), func(node string) bool {
			_, hasShown := agreed[node]
			return !hasShown
		})
		migrates := s.Once && next.draft.Digest != now.draft.Digest && !slices.Contains(t.SkipMigrations, s.Name)
		upgrades := len(s.Data) > 0 && now.index(s.Name) >= 0 && now.parts[now.index(s.Name)].ImageDigest() != s.ImageDigest()
		if isUnknown && (migrates || upgrades) {
			steps = append(steps, s.Name)
		}
	}
	return steps
}

// TryRepositories tells Warn what is wrong with those of a revision that has just been stored. Its rollout goes on meanwhile.
func (t Transfers) TryRepositories(ctx context.Context, group string, r rollout.Revision) {
	t.probe(ctx, group, r, func(names []string) transfer.Request {
		brief, begun := context.WithTimeout(ctx, 15*time.Second) // until then no node may read the revision
		defer begun()
		_, _ = records.Wait(brief, t.Store, group, r.Number, func(rollout.Status) { begun() }, func(error) {}) // the node reports that
		request := transfer.Request{Verb: transfer.Probe}
		m, _ := t.manifest(ctx, group, r) // the names have come from it
		for _, e := range m.Services {
			if slices.Contains(names, e.Name) {
				request.Parts = append(request.Parts, e.Part)
			}
		}
		return request
	})
}

// CheckBackups tells Warn what a restore of the data would run into, as far as the nodes have it by now.
func (t Transfers) CheckBackups(ctx context.Context, group string, r rollout.Revision) {
	t.probe(ctx, group, r, func(names []string) transfer.Request { return transfer.Request{Verb: transfer.Probe, Names: names} })
}

func (t Transfers) probe(ctx context.Context, group string, r rollout.Revision, requestFor func(names []string) transfer.Request) {
	for node, own := range byHome(r, plan{parts: t.servicesAt(ctx, group, r)}.withBackups()) {
		if t.Live[node].Compose < project.Guarding {
			continue
		}
		reply, err := t.callOnce(ctx, group, node, requestFor(own))
		if err != nil {
			reply.Warnings = []string{fmt.Sprintf("cannot check the backups of %s: %v", strings.Join(own, " and "), err)}
		}
		t.warn(group, reply.Warnings)
	}
}

// warnOfDirectories is for services that are about to move.
func (t Transfers) warnOfDirectories(p plan, names []string, from, to string) {
	for _, s := range p.services(names) {
		if b := s.Tasks().Backup; b != nil && b.IsInDirectory() {
			const format = "the repository of service %s is the directory %s, which stays on %s; unless the nodes share it, copy it to %s before the next backup"
			t.warn(p.draft.Group, []string{fmt.Sprintf(format, s.Name, project.Redact(b.Repository, s.Hidden), from, to)})
		}
	}
}
