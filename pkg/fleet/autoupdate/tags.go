//go:build !client

package autoupdate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file lets services follow their tags. Its revisions roll out and fail as any other.

const (
	// lookupRetry replaces a longer schedule after a lookup has failed.
	lookupRetry   = time.Hour
	notTriedAgain = "its tag has moved to an image that has failed or was rolled back, and " + finding.NotTriedAgain + "; this warning ends when the tag moves on, or with a deploy without auto-update"
	// autoUpdateNote is followed by the names of the services.
	autoUpdateNote = "new image for "
	maxTried       = 64
	notUpdated     = "its tag has moved, and it is not updated, because "
)

// tags is one job's look at the tags of a group.
type tags struct {
	*catalog.Catalog
	replica Replica
	store   *clientv3.Client
	looks   map[string]look // by tag
}

func followsTag(s project.Service) bool {
	return s.AutoUpdate != "" && s.Tag() != "" && !s.IsStopped()
}

// withFirstChecks counts a service that was never checked from the time of its revision.
func withFirstChecks(stored map[string]catalog.TagCheck, services []project.Service, deployed time.Time) map[string]catalog.TagCheck {
	checks := map[string]catalog.TagCheck{}
	for _, s := range services {
		if followsTag(s) {
			checks[s.Name] = catalog.TagCheck{At: deployed}
		}
	}
	maps.Copy(checks, stored)
	return checks
}

// lookUp takes services that have one tag.
func (c tags) lookUp(ctx context.Context, group string, services []project.Service, onlyDigests bool) (project.Lookup, error) {
	select {
	case c.replica.lookups <- struct{}{}:
		defer func() { <-c.replica.lookups }()
	case <-ctx.Done():
		return project.Lookup{}, ctx.Err()
	}
	if c.replica.LookUp != nil {
		return c.replica.LookUp(ctx, services[0])
	}
	lookups, err := c.LookUp(ctx, group, services, project.LoadRequest{LookUpWithin: time.Minute, OnlyDigests: onlyDigests, Cache: c.replica.Cache})
	return lookups[services[0].Tag()], err
}

// checkTags takes the stable revision's services. It takes one tag at a time, so that a bad image does not condemn a good one.
// It returns only the failure of a lookup, which becomes a warning.
func (c tags) checkTags(ctx context.Context, name string, services []project.Service, now time.Time) error {
	checks, err := c.ReadTagChecks(ctx, name)
	if err != nil {
		return nil // it stays due, and the node reports a store that is away
	}
	checks = withFirstChecks(checks, services, c.Rollouts[name].Stable.Time)
	hasChanged := c.watchTags(ctx, name, services, checks, now)
	if due := dueServices(services, checks, now); len(due) > 0 && c.mayUpdateUnattended(name) {
		hasChanged = true
		err = c.checkTag(ctx, name, services, due, checks, now)
	}
	if !hasChanged || errors.Is(err, catalog.ErrStale) { // it stays due
		return nil
	}
	_ = catalog.TagChecks.At(name).Set(ctx, c.store, checks) // it stays due otherwise
	return err
}

// checkTag updates the due services of one tag and their checks. On data, all services with that tag change together.
func (c tags) checkTag(ctx context.Context, group string, services, due []project.Service, checks map[string]catalog.TagCheck, now time.Time) error {
	first := due[0]
	found, err := c.lookUp(ctx, group, due, false)
	if err != nil {
		return err
	}
	u := update{group: group, image: found.Image, isOnData: plan.HasTagOnData(group, services, first.Tag())}
	if isDelayed(group, services, first.Tag()) {
		followers := followersOf(services, first.Tag())
		c.noteLookup(followers, checks, found, now)
		u.isTooEarly = !slices.ContainsFunc(due, func(s project.Service) bool {
			return setsWindow(s, followers) && mayBegin(s, checks[s.Name], found, delayOf(followers), now)
		})
		due = followers
	}
	for _, s := range due {
		check, takes := nextCheck(checks[s.Name], s, found, c.obstacle(ctx, group, s.Name), c.pastDigests(ctx, group, s.Name))
		check.At = now
		checks[s.Name] = check
		if takes {
			u.services = append(u.services, s.Name)
		}
	}
	isHeldBack := slices.ContainsFunc(due, func(s project.Service) bool { return checks[s.Name].Report != "" })
	if u.isOnData && isHeldBack {
		return nil
	}
	failure := c.take(ctx, u)
	if errors.Is(failure, catalog.ErrStale) {
		return failure
	}
	for _, taker := range u.services {
		checks[taker] = afterAttempt(checks[taker], failure, first.WithImage(found.Image).ImageDigest(), found.Content)
	}
	return nil
}

// dueServices returns some that have one tag.
func dueServices(services []project.Service, checks map[string]catalog.TagCheck, now time.Time) (due []project.Service) {
	for _, s := range services {
		schedule, err := cron.Parse(s.AutoUpdate)
		if err != nil || !followsTag(s) || len(due) > 0 && s.Tag() != due[0].Tag() {
			continue
		}
		last := checks[s.Name]
		isRetry := last.HasLookupFailed() && now.Sub(last.At) >= lookupRetry
		isFromTheFuture := last.At.Sub(now) > time.Hour // a clock was wrong
		if isRetry || isFromTheFuture || !schedule.Next(last.At).After(now) {
			due = append(due, s)
		}
	}
	return due
}

// mayUpdateUnattended leaves a group alone that an operator is changing, or has yet to repair.
func (c tags) mayUpdateUnattended(name string) bool {
	s := c.State().Status(name)
	_, isClaimed := c.Claims[name]
	hasEnded := s.Phase == rollout.Done || s.Phase == rollout.Reverted
	keepsImage := slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Kept != "" })
	return hasEnded && !keepsImage && !isClaimed && s.Settled() && s.Problem == "" && s.Target.Is(c.Groups[name].Latest())
}

// pastDigests returns the image digests that a service has had in the history, also from an operator.
func (c tags) pastDigests(ctx context.Context, group, name string) (digests []string) {
	for _, r := range c.Groups[group].Revisions {
		m, _ := c.Manifest(ctx, group, r) // catalog.TagCheck.Tried has the digests of automatic updates too
		for _, e := range m.Services {
			if e.Name == name {
				s, _ := c.Service(ctx, group, e.DefinitionID) // likewise
				digests = append(digests, s.ImageDigest())
			}
		}
	}
	return digests
}

// nextCheck decides whether a service takes what its tag stands for now. why is its obstacle, or "".
func nextCheck(t catalog.TagCheck, s project.Service, found project.Lookup, why string, past []string) (_ catalog.TagCheck, takes bool) {
	t.Digest, t.Report, t.Code = s.ImageDigest(), "", errcode.Other
	switch digest := s.WithImage(found.Image).ImageDigest(); {
	case found.Failure != "":
		t.Report, t.Code = describeLookupFailure(s, found.Failure), errcode.NoLookup
	case digest == t.Digest:
	case why != "":
		t.Report = notUpdated + why
	case !slices.Equal(found.Image.Volumes, s.Images[0].Volumes):
		t.Report = "its tag has moved to an image with other volumes"
	case t.HasTried(s, found), slices.Contains(past, digest):
		t.Report = notTriedAgain
	default:
		return t, true
	}
	return t, false
}

// describeLookupFailure is for a text that everybody can read.
func describeLookupFailure(s project.Service, failure string) string {
	cause := project.Redact(redact.URLs(failure), project.HiddenOf("", s))
	return fmt.Sprintf("the cluster cannot tell whether its tag has moved: %s: %.300s", s.Tag(), cause)
}

// afterAttempt notes the attempt to store a revision with an image, which has some digests. Most errors could quote the
// project, which not everybody may read.
func afterAttempt(t catalog.TagCheck, failure error, digests ...string) catalog.TagCheck {
	switch {
	case errors.Is(failure, errTooEarly):
	case errors.Is(failure, errUnsaved), errors.As(failure, new(obstacle)):
		t.Report = failure.Error()
	case failure != nil:
		t.Report = "its tag has moved, and the cluster has refused the update; a deploy shows why"
	default:
		tried := append(t.Tried, slices.DeleteFunc(digests, func(digest string) bool { return digest == "" })...)
		t.Tried = tried[max(0, len(tried)-maxTried):]
	}
	return t
}

// obstacle returns why a new image for a service needs a person, as far as the definitions tell, or "".
func (c tags) obstacle(ctx context.Context, group, service string) string {
	now, err := c.StateAt(ctx, group, c.InEffect(group))
	if err != nil {
		return "its plan cannot be made"
	}
	s, _ := now.Find(service)
	return now.WhyOnlyReported(s)
}
