package run

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/facts"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// SaveFirst backs some services up before a change that cannot be undone. If that fails, it tries their new backup settings,
// which may be what the change is to correct.
func (r Runner) SaveFirst(ctx context.Context, c *facts.Change, names []string) error {
	name := c.Now.Name
	r.Sayf("%s: backing up %s first", name, strings.Join(names, " and "))
	b := transfer.Backup{By: transfer.ByDeploy, Settings: map[string]project.Backup{}}
	failure := r.Save(ctx, name, names, b)
	for _, s := range c.Project.Only(names) {
		now, _ := c.Now.Find(s.Name)
		if settings := s.Tasks().Backup; settings != nil && !reflect.DeepEqual(settings, now.Tasks().Backup) {
			settings.Keep = nil // nothing expires by a revision that may never be stored
			b.Settings[s.Name], b.Hidden = *settings, append(b.Hidden, s.Hidden...)
		}
	}
	switch {
	case failure == nil || len(b.Settings) == 0:
	case r.IsDeployer():
		failure = fmt.Errorf("%w; that was with the settings in effect, and only an operator's deploy tries the new ones", failure)
	default:
		r.Sayf("%s: %v; trying again with the new settings", name, failure)
		failure = r.Save(ctx, name, names, b)
	}
	if failure != nil {
		const format = "%s was left as it is, because the change cannot be undone and its backup has failed; fix that, or go on without one with --no-backup: %w"
		return fmt.Errorf(format, r.Words.Subject(name), failure)
	}
	return nil
}

// Save backs some services up now. One that fails does not keep the others from it.
func (r Runner) Save(ctx context.Context, group string, names []string, b transfer.Backup) error {
	p, err := r.Current(ctx, group)
	if err != nil {
		return err
	}
	if err := r.CheckSavable(p, names); err != nil {
		return err
	}
	b.Run = strings.ToLower(rand.Text()[:8])
	var failures []string
	var made []transfer.Snapshot
	for node, own := range byHome(r.InEffect(group), names) {
		reply := r.saveOn(ctx, group, node, own, b)
		for _, name := range own {
			at := slices.IndexFunc(reply.Snapshots, func(s transfer.Snapshot) bool { return slices.Contains(s.Tags, name) })
			switch {
			case reply.Failures[name] != "":
				failures = append(failures, fmt.Sprintf("cannot back up service %s: %s", name, reply.Failures[name]))
			case at < 0:
				r.Sayf("%s: backed up %s", group, name)
				made = append(made, transfer.Snapshot{})
			default:
				r.Sayf("%s: backed up %s as %s", group, name, facts.DescribeSnapshot(reply.Snapshots[at]))
				made = append(made, reply.Snapshots[at])
			}
		}
		r.WarnOnce(group, reply.Warnings...)
	}
	if point := facts.DescribePoint(made); point != "" {
		r.Say(group + ": " + point)
	}
	if len(failures) > 0 {
		return errors.New(strings.Join(failures, "; "))
	}
	return nil
}

// byHome returns some services of a revision by their nodes, in the order of the dependencies.
func byHome(r rollout.Revision, names []string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for rest := names; len(rest) > 0; {
			home := records.HomeIn(r, rest[0])
			own := slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return records.HomeIn(r, name) != home })
			rest = slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return slices.Contains(own, name) })
			if !yield(home.Node, own) {
				return
			}
		}
	}
}

// saveOn has all errors in the reply's Failures.
func (r Runner) saveOn(ctx context.Context, group, node string, names []string, b transfer.Backup) (reply transfer.Reply) {
	var err error
	if !r.IsOf050(node) {
		reply, err = r.Call(ctx, group, node, transfer.Request{Verb: transfer.BackUp, Names: names, Backup: b})
		if err == nil {
			return reply
		}
	}
	reply.Failures = map[string]string{}
	for _, name := range names {
		if r.IsOf050(node) {
			_, err = r.Call(ctx, group, node, transfer.Request{Verb: transfer.BackUp, Service: name})
		}
		if err != nil {
			reply.Failures[name] = err.Error()
		}
	}
	return reply
}

// TryRepositories tells Warn what is wrong with those of a revision that has just been stored. Its rollout goes on meanwhile.
func (r Runner) TryRepositories(ctx context.Context, group string, revision rollout.Revision) {
	r.probe(ctx, group, revision, func(names []string) transfer.Request {
		r.awaitBeginning(ctx, group, revision) // until then no node may read it
		request := transfer.Request{Verb: transfer.Probe}
		m, _ := r.Manifest(ctx, group, revision) // the names have come from it
		for _, e := range m.Services {
			if slices.Contains(names, e.Name) {
				request.Parts = append(request.Parts, e.Part)
			}
		}
		return request
	})
}

// CheckBackups tells Warn what a restore of the data would run into, as far as the nodes have it by now.
func (r Runner) CheckBackups(ctx context.Context, group string, revision rollout.Revision) {
	r.probe(ctx, group, revision, func(names []string) transfer.Request { return transfer.Request{Verb: transfer.Probe, Names: names} })
}

func (r Runner) probe(ctx context.Context, group string, revision rollout.Revision, requestFor func(names []string) transfer.Request) {
	for node, own := range byHome(revision, catalog.Project{Services: r.ServicesAt(ctx, group, revision)}.WithBackups()) {
		if r.Live[node].Compose < project.Guarding {
			continue
		}
		reply, err := r.Call(ctx, group, node, requestFor(own))
		if err != nil {
			reply.Warnings = []string{fmt.Sprintf("cannot check the backups of %s: %v", strings.Join(own, " and "), err)}
		}
		r.WarnOnce(group, reply.Warnings...)
	}
}
