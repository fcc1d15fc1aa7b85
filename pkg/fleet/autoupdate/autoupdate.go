//go:build !client

// Package autoupdate gives new images to the services that follow their tags. It runs in noded on each replica, where
// package agent starts it, and acts only on the coordinator. It plans and backs up with the workstation's packages.
package autoupdate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file lets services follow their tags. Its revisions roll out and fail as any other.

const (
	autoUpdateInterval = 20 * time.Second
	// lookupRetry replaces a longer schedule after a lookup has failed.
	lookupRetry   = time.Hour
	notTriedAgain = "its tag has moved to an image that has failed or was rolled back, and " + finding.NotTriedAgain + "; this warning ends when the tag moves on, or with a deploy without auto-update"
	// autoUpdateNote is followed by the names of the services.
	autoUpdateNote = "new image for "
	maxTried       = 64
	notUpdated     = "its tag has moved, and it is not updated, because "
)

// A Replica is what Run needs of the node that it runs on.
type Replica struct {
	Name string
	// Status has the store and the way to the nodes, with the role operator.
	Status *appstatus.Reader
	Cache  string // see project.LoadRequest
	Log    *logrus.Entry
}

type autoUpdater struct {
	replica  Replica
	store    clientv3.KV
	projects map[string][]project.Service // by the digests of their documents; nil if no service has opted in
	// unconfined has the last result of catalog.WhyUnconfined, by group.
	unconfined map[string]verdict
	// looks are forgotten while another replica may coordinate, which counts that time itself.
	looks map[watchedTag]look
}

// tags is one round's look at the tags of a group.
type tags struct {
	*catalog.Catalog
	store  clientv3.KV
	status *appstatus.Reader
	cache  string
	log    *logrus.Entry
	looks  map[watchedTag]look
}

// Run runs on each replica until ctx ends, and acts on the replica that coordinates.
func Run(ctx context.Context, replica Replica) {
	u := autoUpdater{replica: replica, store: replica.Status.Store}
	for clock.Sleep(ctx, autoUpdateInterval) {
		_ = u.round(ctx, time.Now()) // the node reports a store that is away
	}
}

// round writes nothing, and starts no program, unless a check is due or a warning changes.
func (u *autoUpdater) round(ctx context.Context, now time.Time) error {
	leader, err := keys.Get(ctx, u.store, layout.Coordinator)
	if err != nil || string(leader) != u.replica.Name {
		u.looks = nil
		return err
	}
	if u.looks == nil {
		u.looks = map[watchedTag]look{}
	}
	if isRehearsal, err := records.IsRehearsal(ctx, u.store); err != nil || isRehearsal {
		return err
	}
	m, err := records.Load(ctx, u.store, true)
	if err != nil {
		return err
	}
	projects := map[string][]project.Service{}
	for name, state := range m.Rollouts {
		c := tags{Catalog: catalog.New(m, u.store), store: u.store, status: u.replica.Status, cache: u.replica.Cache, log: u.replica.Log, looks: u.looks}
		services, err := u.servicesOf(ctx, c, name, state.Stable)
		if err != nil { // its nodes report a damaged project
			continue
		}
		projects[state.Stable.Digest] = services
		warnings := u.withConfinement(ctx, c, name, c.followTags(ctx, name, services, now))
		if err := c.storeWarnings(ctx, name, warnings); err != nil {
			return err
		}
	}
	u.projects = projects
	maps.DeleteFunc(u.unconfined, func(name string, _ verdict) bool { return m.Rollouts[name].Stable.Digest == "" })
	maps.DeleteFunc(u.looks, func(key watchedTag, _ look) bool { return m.Rollouts[key.group].Stable.Digest == "" })
	if err := u.sweep(ctx, m, string(catalog.TagChecks)); err != nil {
		return err
	}
	return u.sweep(ctx, m, layout.ImageWarnings)
}

// followTags returns the group's warnings by topic.
func (c tags) followTags(ctx context.Context, name string, services []project.Service, now time.Time) map[string]string {
	if services == nil {
		return nil
	}
	checks, err := c.checkTags(ctx, name, services, now)
	if checks == nil { // nothing new is known
		return c.Warnings[name]
	}
	warnings := map[string]string{}
	if err != nil {
		warnings["images"] = fmt.Sprintf("cannot check its tags: %.300s", redact.URLs(err.Error()))
	}
	for _, s := range services {
		check := checks[s.Name]
		isReported := check.Report == notTriedAgain && c.hasFailedToUpdate(ctx, name, s.Name)
		if check.Report != "" && check.Digest == s.ImageDigest() && followsTag(s) && !isReported {
			warnings["image "+s.Name] = check.Report
		}
	}
	return warnings
}

// hasFailedToUpdate reports whether the warning about a halted rollout is about a service's new image.
func (c tags) hasFailedToUpdate(ctx context.Context, group, service string) bool {
	r := c.Rollouts[group]
	if !r.Halted() {
		return false
	}
	cause := c.CauseOf(ctx, group, r.Target)
	return cause.Verb == string(plan.AutoUpdate) && slices.Contains(cause.Services, service)
}

func (c tags) storeWarnings(ctx context.Context, name string, warnings map[string]string) error {
	if maps.Equal(warnings, c.Warnings[name]) {
		return nil
	}
	value, _ := json.Marshal(warnings) // strings always encode
	_, err := keys.Commit(ctx, c.store, nil, clientv3.OpPut(layout.ImageWarnings+name, string(value)))
	return err
}

// sweep deletes the keys of the groups that are gone.
func (u *autoUpdater) sweep(ctx context.Context, m *records.Cache, prefix string) error {
	reply, err := keys.Commit(ctx, u.store, nil, clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly()))
	if err != nil {
		return err
	}
	for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
		if m.Rollouts[strings.TrimPrefix(string(kv.Key), prefix)].Stable.Digest != "" {
			continue
		}
		if _, err := keys.Commit(ctx, u.store, nil, clientv3.OpDelete(string(kv.Key))); err != nil {
			return err
		}
	}
	return nil
}

func followsTag(s project.Service) bool {
	return s.AutoUpdate != "" && s.Tag() != "" && !s.IsStopped()
}

func (u *autoUpdater) servicesOf(ctx context.Context, c tags, name string, r rollout.Revision) ([]project.Service, error) {
	if known, isKnown := u.projects[r.Digest]; isKnown || len(r.Services) == 0 {
		return known, nil
	}
	services := c.ServicesAt(ctx, name, r)
	if len(services) == 0 {
		return nil, errors.New("cannot read the project")
	}
	if !slices.ContainsFunc(services, followsTag) {
		return nil, nil
	}
	for i := range services {
		services[i].Files = nil
	}
	return services, nil
}

// checkTags takes the stable revision's services. It takes one tag at a time, so that a bad image does not condemn a good one.
func (c tags) checkTags(ctx context.Context, name string, services []project.Service, now time.Time) (map[string]catalog.TagCheck, error) {
	checks, err := c.ReadTagChecks(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, s := range services {
		if _, isKnown := checks[s.Name]; !isKnown && followsTag(s) {
			checks[s.Name] = catalog.TagCheck{At: c.Rollouts[name].Stable.Time}
		}
	}
	hasChanged := c.watchTags(ctx, name, services, checks, now)
	if due := dueServices(services, checks, now); len(due) > 0 && c.mayUpdateUnattended(name) {
		hasChanged = true
		err = c.checkTag(ctx, name, services, due, checks, now)
	}
	if errors.Is(err, catalog.ErrStale) { // it stays due
		return nil, err
	}
	if !hasChanged {
		return checks, err
	}
	value, _ := json.Marshal(checks) // no field can fail
	_, unstored := keys.Commit(ctx, c.store, nil, clientv3.OpPut(string(catalog.TagChecks.At(name)), string(value)))
	return checks, cmp.Or(err, unstored)
}

// checkTag updates the due services of one tag and their checks. On data, all services with that tag change together.
func (c tags) checkTag(ctx context.Context, group string, services, due []project.Service, checks map[string]catalog.TagCheck, now time.Time) error {
	first := due[0]
	lookups, err := c.LookUp(ctx, group, due, project.LoadRequest{LookUpWithin: time.Minute, Cache: c.cache})
	if err != nil {
		return err
	}
	found := lookups[first.Tag()]
	u := update{group: group, image: found.Image, isOnData: plan.HasTagOnData(group, services, first.Tag())}
	if u.isOnData {
		followers := followersOf(services, first.Tag())
		c.noteLookup(group, followers, checks, found, now)
		u.mayBegin = slices.ContainsFunc(due, func(s project.Service) bool {
			return setsWindow(s, followers) && mayBegin(s, checks[s.Name], found, now)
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
