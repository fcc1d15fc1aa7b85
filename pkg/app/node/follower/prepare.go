//go:build !client

package follower

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file is a node's work on a Compose project BEFORE its trial begins: nothing is stopped
// until the services and their images are here.

// try replaces each manifest with the config that assigns the node its services, and tries the documents.
func try(ctx context.Context, node *provision.Node, t provision.Trial, limits map[string]project.Limits) error {
	err := prepareAndTry(ctx, node, t, limits)
	if err == nil {
		return nil
	}
	var hidden []string // everybody can read why a turn has failed
	for _, d := range t.Documents {
		hidden = append(hidden, projectdir.Local{Root: node.Root, Group: d.Group}.Hidden()...)
	}
	return errcode.CauseOf(err).Received(project.Redact(err.Error(), hidden))
}

// isCommitted reports whether a request repeats a transaction whose report was lost, as in a power cut. Clients may have
// written to the new version, so no second verdict may call it a failure.
func isCommitted(root string, r Request) bool {
	if !r.Trial.IsTransaction || len(r.Trial.Documents) != 1 {
		return false
	}
	d := r.Trial.Documents[0]
	if slices.Contains(projectdir.GroupsOnTrial(root), d.Group) {
		return false
	}
	a, _ := projectdir.Local{Root: root, Group: d.Group}.Assignment() // the trial reports a damaged assignment
	return a.Document == project.ParseAssignmentRef(d.Digest).Document && slices.ContainsFunc(a.Services, func(s project.Assigned) bool {
		return s.Limits.Transaction == r.Limits[d.Group+"/"+s.Name].Transaction
	})
}

func prepareAndTry(ctx context.Context, node *provision.Node, t provision.Trial, limits map[string]project.Limits) error {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	var running []projectdir.Local // the projects that have services now
	for i, d := range t.Documents {
		l := projectdir.Local{Root: node.Root, Group: d.Group}
		if a, _ := l.Assignment(); len(a.Services) > 0 { // the trial reports a damaged assignment
			running = append(running, l)
		}
		if !project.IsManifest(d.Text) {
			continue
		}
		p := preparation{Local: l, restore: t.Restore, limits: limits, services: map[string]project.Service{}}
		text, err := p.prepare(limited, d)
		if err != nil {
			return err
		}
		t.Documents[i].Text = text
		if p.changesNothing && len(t.Documents) == 1 {
			t.Settle = 0
		}
	}
	spent := time.Since(began).Truncate(time.Second)
	t.Timeout, t.Expiry = max(t.Timeout-spent, time.Second), t.Expiry-spent
	if err := node.TryGroups(ctx, t); err != nil || !t.Restore {
		return err
	}
	for _, l := range running {
		if err := checkStopped(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// pruneDefinitions follows each turn, so that a node keeps no value that it does not use. After the turn of
// one project it leaves the others, which may be on trial.
func pruneDefinitions(node *provision.Node, group string) {
	for _, l := range projectdir.Locals(node.Root) {
		if group != "" && l.Group != group {
			continue
		}
		if err := l.Prune(); err != nil {
			_, _ = fmt.Fprintln(node.Log, "warning:", err) // the next turn tries again
		}
	}
}

type preparation struct {
	projectdir.Local
	restore  bool
	limits   map[string]project.Limits  // see Request
	services map[string]project.Service // by definition ID

	changesNothing bool // no container starts or stops
}

func (p *preparation) prepare(ctx context.Context, d provision.GroupDocument) ([]byte, error) {
	m, err := project.ParseManifest(d.Text)
	if err != nil {
		return nil, err
	}
	ref := project.ParseAssignmentRef(d.Digest)
	if ref.Services == 0 && !ref.Partial {
		return nil, errors.New("the node's assignment names no service of the Compose project")
	}
	fetcher, err := supply.NewFetcher(p.Local)
	if err != nil {
		return nil, err
	}
	var own []project.Service
	for i, e := range m.Services {
		if !ref.Services.Has(i) && !ref.Fetches.Has(i) {
			continue
		}
		s, err := p.fetch(ctx, fetcher, e.DefinitionID)
		if err != nil {
			return nil, errcode.Cause{Service: e.Name}.Mark(fmt.Errorf("cannot get service %s: %w", e.Name, err))
		}
		own = append(own, s)
	}
	before, err := p.Assignment()
	if err != nil {
		return nil, err
	}
	a, err := p.assign(m, ref, before)
	if err != nil {
		return nil, err
	}
	p.changesNothing = len(a.Services) == len(before.Services) && !slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Changed })
	if err := fetcher.PrepareEngine(ctx, own); err != nil {
		return nil, err
	}
	return p.config(a), nil
}

// fetch stores a definition on the node.
func (p *preparation) fetch(ctx context.Context, fetcher *supply.Fetcher, id string) (project.Service, error) {
	if !rollout.IsHex(id, 32) {
		return project.Service{}, errors.New("its ID is invalid")
	}
	s, err := p.Service(id)
	if err != nil {
		s, err = fetcher.Download(ctx, id)
	}
	p.services[id] = s
	return s, err
}

// assign returns what the node runs after the turn.
func (p *preparation) assign(m project.Manifest, ref project.AssignmentRef, before project.Assignment) (project.Assignment, error) {
	a := project.Assignment{Document: ref.Document, Partial: ref.Partial}
	var claims []string
	for i, e := range m.Services {
		if !ref.Services.Has(i) {
			continue
		}
		next := project.Assigned{Name: e.Name, DefinitionID: e.DefinitionID, Balanced: e.Balanced, Limits: p.limits[p.Group+"/"+e.Name]}
		next.Changed = !slices.ContainsFunc(before.Services, func(old project.Assigned) bool {
			return old.DefinitionID == next.DefinitionID && old.Balanced == next.Balanced
		})
		if consent := e.Consent; consent != (project.Consent{}) && !p.restore {
			next.Consent, next.Changed = consent, true
		}
		if e.Once {
			next.Ran = ref.Document
			next.Changed = !p.restore && before.Owes(p.services[e.DefinitionID], ref.Document, e.IsSkipped, slices.Collect(maps.Values(p.services)))
		}
		a.Services = append(a.Services, next)
		claims = append(claims, p.services[e.DefinitionID].Claims...)
	}
	runs := func(name string) bool {
		return slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == name })
	}
	if !ref.Partial {
		for _, assigned := range a.Services {
			beside := p.services[assigned.DefinitionID].Beside
			for _, other := range slices.Sorted(maps.Keys(beside)) {
				if !runs(other) {
					return a, errcode.Cause{Service: assigned.Name}.Mark(fmt.Errorf("service %s would run here without %s: %s", assigned.Name, other, beside[other]))
				}
			}
		}
		return a, nil
	}
	for _, old := range before.Services {
		s, err := p.Service(old.DefinitionID)
		if err != nil {
			return a, fmt.Errorf("cannot read service %s: %w", old.Name, err)
		}
		isInTheWay := s.ClaimOn(claims) != ""
		if ref.Keeps(old.DefinitionID) && !runs(old.Name) && !isInTheWay {
			old.Changed, old.Consent, p.services[old.DefinitionID] = false, project.Consent{}, s
			a.Services = append(a.Services, old)
		}
	}
	if ref.OnlyStops() {
		a.Services = p.withoutSidecars(a.Services)
	}
	return a, nil
}

// config returns the files of an assignment, which a trial can write and revert.
func (p *preparation) config(a project.Assignment) []byte {
	config := groupconfig.New()
	text, _ := json.Marshal(a) // no field can fail
	config.Add(project.AssignmentPath(p.Group), 0o644, "inline", string(text)+"\n")
	services := lists.Map(a.Services, func(s project.Assigned) project.Service { return p.services[s.DefinitionID] })
	addStandbys(config, p.Group, services)
	addTimers(config, p.Group, services)
	return config.Encode()
}
