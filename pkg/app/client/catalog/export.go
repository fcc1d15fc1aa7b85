package catalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/export"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads what a project was deployed from.

func (c *Catalog) inputsOf(ctx context.Context, group string, m project.Manifest) (project.Inputs, error) {
	packed, err := c.definitions(group).read(ctx, m.Source)
	if err != nil {
		return project.Inputs{}, err
	}
	return project.InputsIn(packed)
}

// earlierBuilds returns nil if it is not known how the images were built.
func (c *Catalog) earlierBuilds(ctx context.Context, group string) map[string]string {
	m, err := c.Manifest(ctx, group, c.lastDeployed(group))
	if err != nil || m.Source == "" {
		return nil
	}
	inputs, _ := c.inputsOf(ctx, group, m)
	return inputs.Builds
}

// sourceFor keeps the Source of the revision in effect if only the Inputs or the options of the rollout are new,
// because a revision would run the migrations again.
func (c *Catalog) sourceFor(ctx context.Context, group string, next project.Manifest, loaded project.Loaded) string {
	r := c.InEffect(group)
	now, err := c.Manifest(ctx, group, r)
	if err != nil || now.Source == next.Source || !HaveSameDefinitions(now, next) {
		return next.Source
	}
	hasOtherNodes := loaded.Options.Selector != nil && !slices.Equal(*loaded.Options.Selector, r.Selector)
	written, err := c.Written(ctx, group, r)
	if err != nil || hasOtherNodes || !differOnlyInOptions(written, loaded.Source) {
		return next.Source
	}
	return now.Source
}

// Exported returns the revision in effect with the contents of its files. isGuessed says that it has no record of its Inputs.
func (c *Catalog) Exported(ctx context.Context, access local.Access, name string) (r export.Revision, isGuessed bool, err error) {
	p, err := c.Current(ctx, name)
	if err != nil {
		return r, false, err
	}
	r.Name = name
	r.Source, err = c.composeFiles(ctx, p.Draft)
	if err != nil {
		return r, false, err
	}
	replicas := c.LiveReplicas(access)
	for _, s := range p.Services {
		whole, _, err := replicas.WithFiles(ctx, name, s)
		if err != nil {
			return r, false, fmt.Errorf("cannot get the files of service %s: %w", s.Name, err)
		}
		r.Services = append(r.Services, whole)
	}
	r.Inputs, err = c.inputsOf(ctx, name, p.Manifest)
	if errors.Is(err, project.ErrNoInputs) {
		r.Inputs = export.GuessInputs(r.Source, r.Services)
		return r, true, nil
	}
	return r, false, err
}

// Differences returns a line for each service that some files define otherwise than the revision in effect does.
// It builds nothing, and takes each tag for the image that runs.
func (c *Catalog) Differences(ctx context.Context, name string, s plan.Source) (lines []string, err error) {
	s.Log = io.Discard // the deploy has the warnings
	d, _, err := c.read(ctx, name, source{Source: s, isCompose: true, imagesOf: name, buildsNothing: true})
	if err != nil {
		return nil, err
	}
	wanted, err := c.ProjectOf(ctx, d)
	if err != nil {
		return nil, err
	}
	now, err := c.Current(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, p := range plan.Compare(started(now), started(wanted)) {
		if len(p.Changes) > 0 {
			lines = append(lines, fmt.Sprintf("%s (%s)", p.Name, strings.Join(p.Changes, ", ")))
		}
	}
	return lines, nil
}

// started has only the definitions, because no file says that a service is stopped, or which node it has got.
func started(p Project) plan.State {
	return plan.State{Services: lists.Map(p.Services, func(s project.Service) plan.Service { return plan.Service{Service: s.Start()} })}
}
