package run

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Save backs some services up now. A failure does not keep the other services from their backups.
func (r Runner) Save(ctx context.Context, group string, names []string, b transfer.Backup) error {
	result, err := r.save(ctx, group, names, b)
	if err != nil {
		return err
	}
	return result.failureOf(names)
}

// savedWithoutStop names the services for whose backup the plan has found no stop in the settings.
func (j job) savedWithoutStop() []string {
	keepsUp := func(s project.Service) bool { return !s.Tasks().Backup.IsAtRest() }
	return project.NamesOf(lists.Filter(j.Project.Only(j.Saves), keepsUp))
}

// A backup is the result of one run. Its maps are by service.
type backup struct {
	saved             []string
	snapshots         []transfer.Snapshot // of the saved services
	failures, skipped map[string]string
}

func (b backup) failureOf(names []string) error {
	var failures []string
	for _, name := range names {
		if b.failures[name] != "" {
			failures = append(failures, fmt.Sprintf("cannot back up service %s: %s", name, b.failures[name]))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return errors.New(strings.Join(failures, "; "))
}

func (r Runner) save(ctx context.Context, group string, names []string, b transfer.Backup) (backup, error) {
	result := backup{failures: map[string]string{}, skipped: map[string]string{}}
	p, err := r.groups().Current(ctx, group)
	if err != nil {
		return result, err
	}
	saved := plan.Definitions{Application: group, Services: p.Only(names)}
	if err := saved.CheckSavable(r.groups().Words); err != nil {
		return result, err
	}
	b.Run = strings.ToLower(rand.Text()[:8])
	revision, rest := r.groups().InEffect(group), names
	isUp := func(service string) bool {
		_, isLive := r.groups().Live[r.groups().DataNodeOrSole(revision, service).Node]
		return isLive
	}
	for node, own := range r.byDataNode(revision, names) {
		rest = slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return slices.Contains(own, name) })
		b.DefersCut = b.Repairs && mayHeal(p.Only(rest), isUp)
		reply := r.saveOn(ctx, group, node, own, b)
		maps.Copy(result.failures, reply.Failures)
		maps.Copy(result.skipped, reply.Skipped)
		for _, name := range own {
			if reply.Failures[name] != "" || reply.Skipped[name] != "" {
				continue
			}
			made, line := transfer.Snapshot{}, group+": backed up "+name
			if at := slices.IndexFunc(reply.Snapshots, func(s transfer.Snapshot) bool { return slices.Contains(s.Tags, name) }); at >= 0 {
				made = reply.Snapshots[at]
				line += " as " + facts.DescribeSnapshot(made)
			}
			r.sayDetail(line)
			result.saved, result.snapshots = append(result.saved, name), append(result.snapshots, made)
		}
		r.groups().WarnOnce(group, reply.Warnings...)
	}
	if point := facts.DescribePoint(result.snapshots); point != "" {
		r.sayDetail(group + ": " + point)
	}
	return result, nil
}

// mayHeal reports whether the backups of some services may yet upload data that their application's repository has lost.
func mayHeal(services []project.Service, isUp func(service string) bool) bool {
	return slices.ContainsFunc(services, func(s project.Service) bool {
		b := s.Tasks().Backup
		return b != nil && b.IsInherited && isUp(s.Name)
	})
}

// byDataNode returns some services of a revision by their nodes, in the order of the dependencies.
func (r Runner) byDataNode(revision rollout.Revision, names []string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for rest := names; len(rest) > 0; {
			dataNode := r.groups().DataNodeOrSole(revision, rest[0])
			own := slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return r.groups().DataNodeOrSole(revision, name) != dataNode })
			rest = slices.DeleteFunc(slices.Clone(rest), func(name string) bool { return slices.Contains(own, name) })
			if !yield(dataNode.Node, own) {
				return
			}
		}
	}
}

// saveOn has all errors in the reply's Failures.
func (r Runner) saveOn(ctx context.Context, group, node string, names []string, b transfer.Backup) transfer.Reply {
	reply, err := r.call(ctx, group, node, transfer.Request{Verb: transfer.BackUp, Names: names, Backup: b})
	if _, isMember := r.groups().Nodes[node]; !isMember && node != "" {
		err = fmt.Errorf("its data is on %s, which has left the cluster; 'nodectl replace --lost %[1]s NEW' restores it on another node", node)
	}
	if err != nil {
		reply.Failures = map[string]string{}
		for _, name := range names {
			reply.Failures[name] = err.Error()
		}
	}
	return reply
}

// TryRepositories tells Warn what is wrong with the repositories of a revision that has just been stored. Its rollout goes on meanwhile.
func (r Runner) TryRepositories(ctx context.Context, group string, revision rollout.Revision) {
	r.probe(ctx, group, revision, func(names []string) transfer.Request {
		r.awaitBeginning(ctx, group, revision) // until then no node may read it
		request := transfer.Request{Verb: transfer.Probe}
		m, _ := r.groups().Manifest(ctx, group, revision) // the names have come from it
		for _, e := range m.Services {
			if slices.Contains(names, e.Name) {
				request.DefinitionIDs = append(request.DefinitionIDs, e.DefinitionID)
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
	isDeclared := func(s project.Service) bool { return s.DeclaredTasks.Backup != nil } // the cluster's destination was tried when it was set
	declared := project.NamesOf(lists.Filter(r.groups().ServicesAt(ctx, group, revision), isDeclared))
	for node, own := range r.byDataNode(revision, declared) {
		if _, isUp := r.groups().Live[node]; !isUp {
			continue
		}
		reply, err := r.call(ctx, group, node, requestFor(own))
		if err != nil {
			reply.Warnings = []string{fmt.Sprintf("cannot check the backups of %s: %v", english.WordSeries(own, "and"), err)}
		}
		r.groups().WarnOnce(group, reply.Warnings...)
	}
}
