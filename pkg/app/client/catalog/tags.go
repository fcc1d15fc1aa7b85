package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file compares the images of services with what their tags stand for now.

// TagChecks has a TagCheck by group and service. Everybody can read it.
const TagChecks keyspace.Map[map[string]TagCheck] = layout.TagChecks

// A TagCheck is the last look at a service's tag.
type TagCheck struct {
	At     time.Time    `json:"at"`
	Digest string       `json:"digest"`           // that the service had then
	Report string       `json:"report,omitempty"` // why it has kept that
	Code   errcode.Code `json:"code,omitempty"`   // of Report
	// Tried are the digests that it was given. An image that has failed, or was rolled back, does not come again.
	Tried []string `json:"tried,omitempty"`

	// Candidate is the project.Lookup.Content that the tag of a service with data has had for at least Age.
	Candidate string        `json:"candidate,omitempty"`
	Age       time.Duration `json:"age,omitempty"`
}

// HasLookupFailed reports whether the registry could not be asked.
func (t TagCheck) HasLookupFailed() bool {
	return errors.Is(t.Code.Received(t.Report), errcode.NoLookup)
}

// ReadTagChecks returns what auto-update has last found, by service.
func (c *Catalog) ReadTagChecks(ctx context.Context, group string) (map[string]TagCheck, error) {
	e, err := TagChecks.At(group).Read(ctx, c.snapshot)
	checks := map[string]TagCheck{} // there are none at first
	maps.Copy(checks, e.Value)
	return checks, err
}

// LookUp asks the registries what the tags of some services stand for now. It adds their images to the request.
func (c *Catalog) LookUp(ctx context.Context, group string, services []project.Service, request project.LoadRequest) (map[string]project.Lookup, error) {
	request.Architectures, request.Cache = c.architectures(group), cmp.Or(request.Cache, userCache())
	request.Pinned = map[string]project.Image{}
	for _, s := range services {
		if s.Tag() != "" {
			request.Pinned[s.Tag()] = s.Images[0]
		}
	}
	if len(request.Pinned) == 0 {
		return nil, nil
	}
	if name := services[0].RegistryAuth; name != "" {
		request.Auth = c.SecretValue(ctx, name)
	}
	loaded, err := AskLoader(ctx, request, io.Discard)
	return loaded.Lookups, err
}

// MovedTags returns a warning for each service whose tag has moved, or cannot be checked.
func (c *Catalog) MovedTags(ctx context.Context, name string) (all []finding.Finding, err error) {
	p, err := c.Current(ctx, name)
	if err != nil {
		return nil, err
	}
	checks, err := c.ReadTagChecks(ctx, name)
	if err != nil {
		return nil, err
	}
	lookups, err := c.LookUp(ctx, name, p.Services, project.LoadRequest{LookUpWithin: 10 * time.Second, OnlyDigests: true})
	all = c.failedLookups(name, checks)
	for _, s := range p.Services {
		f := finding.Finding{Kind: finding.Image, Severity: finding.Warning, Who: "service " + s.Name + ":"}
		f.Subject = finding.Subject{Application: name, Service: s.Name, Name: s.Name}
		switch found, isTag := lookups[s.Tag()]; {
		case !isTag:
		case found.Failure != "":
			f.Cause = "cannot tell whether its tag has moved: " + project.Redact(found.Failure, project.HiddenOf(name, s))
		case found.Image.Pinned != s.Images[0].Pinned:
			next := s.WithImage(found.Image)
			f.Cause, f.Remedy = "its tag has moved to "+plan.DescribeImage(next), adviseOnTag(p, next, checks[s.Name].HasTried(s, found), c.failedWith(ctx, name, next))
			if c.willUpdateData(ctx, p, s, found, checks[s.Name]) {
				f.Remedy = finding.Suggest("auto-update takes that once the tag has had it for a day, or for its auto-update-delay, and %s at once", finding.Appctl("deploy", "", "--pull"))
			}
		}
		if f.Cause != "" {
			all = append(all, f)
		}
	}
	return all, err
}

// HasTried reports whether the service was given an image, also under another index.
func (t TagCheck) HasTried(s project.Service, found project.Lookup) bool {
	return slices.Contains(t.Tried, s.WithImage(found.Image).ImageDigest()) || slices.Contains(t.Tried, found.Content)
}

// willUpdateData reports whether nothing is known to keep auto-update from starting a new image on data.
func (c *Catalog) willUpdateData(ctx context.Context, p Project, s project.Service, found project.Lookup, check TagCheck) bool {
	name := p.Draft.Group
	if s.AutoUpdate == "" || !plan.HasTagOnData(name, p.Services, s.Tag()) || check.Report != "" || check.HasTried(s, found) {
		return false
	}
	state, err := c.StateAt(ctx, name, c.InEffect(name))
	service, _ := state.Find(s.Name)
	return err == nil && state.WhyOnlyReported(service) == "" && c.failedWith(ctx, name, s.WithImage(found.Image)) == 0
}

// failedLookups returns the lookups that have failed for auto-update. A node may not reach a registry that the workstation does.
func (c *Catalog) failedLookups(group string, checks map[string]TagCheck) (all []finding.Finding) {
	for _, f := range finding.FromStoredWarnings(c.Warnings[group], group) {
		if f.Topic() == "images" || checks[f.Name].HasLookupFailed() {
			f.Who = f.Topic() + ":"
			all = append(all, f)
		}
	}
	return all
}

// failedWith returns the last revision that failed with a service's image, or 0 if none has or another has succeeded with it.
func (c *Catalog) failedWith(ctx context.Context, group string, s project.Service) (number int) {
	state := c.Rollouts[group]
	if state.Stable.Digest == "" || s.Tag() == "" { // no tag has moved
		return 0
	}
	hasIt := func(then project.Service) bool { return then.Name == s.Name && then.ImageDigest() == s.ImageDigest() }
	gaveIt := func(r rollout.Revision) bool { return slices.ContainsFunc(c.ServicesAt(ctx, group, r), hasIt) }
	for _, r := range slices.Backward(c.Groups[group].Revisions) {
		hasFailed := state.History.Earlier[r.Number] == rollout.Reverted || r.Is(state.Target) && state.Halted()
		if hasFailed && gaveIt(r) {
			number = r.Number
			break
		}
	}
	provesIt := func(r rollout.Revision) bool {
		return (r.Is(state.Stable) || state.History.Earlier[r.Number] == rollout.Done) && gaveIt(r)
	}
	if number > 0 && slices.ContainsFunc(c.Groups[group].Revisions, provesIt) {
		return 0
	}
	return number
}

// adviseOnTag takes a service with its new image. Only the Compose file has its pull_policy, so the advice must hold for each.
func adviseOnTag(p Project, s project.Service, wasTried bool, failedRevision int) finding.Remedy {
	deploy, pull := finding.Appctl("deploy", ""), finding.Appctl("deploy", "", "--pull")
	hasTagOnData := func(other project.Service) bool { return len(other.Data) > 0 && !other.Once && other.Tag() != "" }
	isOnData := slices.ContainsFunc(p.Services, func(other project.Service) bool { return hasTagOnData(other) && other.Tag() == s.Tag() })
	hasMovedIn := slices.ContainsFunc(p.Services, func(now project.Service) bool { return now.Tag() == s.Tag() && now.Images[0].HasMovedIn() })
	switch {
	case wasTried:
		return finding.Suggest("that image has failed or was rolled back, and auto-update does not try it again")
	case failedRevision > 0:
		return finding.Suggest(fmt.Sprintf("revision %d has failed with that image", failedRevision))
	case p.Draft.Group == project.ProxyGroup:
		return finding.Suggest("%s takes that", finding.Appctl("https", "", "--image", s.Tag()))
	case isOnData:
		return finding.Suggest("%s starts that on the data", pull)
	case hasMovedIn && slices.ContainsFunc(p.Services, hasTagOnData):
		return finding.Suggest("%s takes that, and also updates the services with data", pull)
	case slices.ContainsFunc(p.Services, hasTagOnData):
		return finding.Suggest("%s takes that; with 'pull_policy: missing' add --pull, which also updates the services with data", deploy)
	}
	return finding.Suggest("%s takes that", pull)
}

// WarnOfTried is for an operator's deploy, which takes what a tag stands for in any case.
func (c *Catalog) WarnOfTried(ctx context.Context, d Draft) {
	name := d.Group
	p, _ := c.ProjectOf(ctx, d)             // the deploy reads it too
	checks, _ := c.ReadTagChecks(ctx, name) // the deploy needs the store too
	for _, s := range p.Services {
		if !slices.Contains(checks[s.Name].Tried, s.ImageDigest()) {
			if number := c.failedWith(ctx, name, s); number > 0 {
				c.WarnOnce(name, fmt.Sprintf("service %s gets the image with which revision %d has failed", s.Name, number))
			}
			continue
		}
		hasIt := func(now project.Service) bool { return now.Name == s.Name && now.ImageDigest() == s.ImageDigest() }
		if !slices.ContainsFunc(c.ServicesAt(ctx, name, c.InEffect(name)), hasIt) {
			c.WarnOnce(name, "service "+s.Name+" gets an image that has failed or was rolled back after an auto-update; 'pull_policy: missing' keeps the one that runs")
		}
	}
}
