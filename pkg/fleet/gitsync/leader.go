//go:build !client

package gitsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// pollsPerDriftCheck keeps the check rare, because each node compares its files for it.
const pollsPerDriftCheck = 15

// The names of the jobs.
const (
	pollJob  = "poll"
	tryJob   = "try"
	driftJob = "drift"
)

// A leader is the controller. It keeps polling during a try, so that a correction need not wait for a soak.
type leader struct {
	Replica
	copy     *keyspace.Copy
	settings gitsource.Settings
	stored   progress
	groups   map[string]rollout.Group // each with only the number of its latest revision
	memory
}

// A memory belongs to one version of the settings.
type memory struct {
	settingsAt int64 // their revision
	nextPoll   time.Time
	polls      int
	// tries counts those of the present attempt. The next is at the poll retryAt, or when the secrets differ from triedWith.
	tries, retryAt int
	triedWith      map[string]string
	triedAt        time.Time

	// The outcomes of jobs, until the store has them.
	polled  *poll
	ended   *verdict
	drifted *map[string][]string
}

// A poll has found the branch's newest commit, unless it has a failure.
type poll struct {
	head, failure string
	repository    remote.Repository
	secrets       map[string]string // their versions
	notBefore     time.Time         // the server wants no request until then
}

func newLeader(r Replica) *leader {
	l := &leader{Replica: r}
	onlyNumber := func(g rollout.Group) rollout.Group {
		return rollout.Group{Revisions: []rollout.Revision{{Number: g.Latest().Number}}}
	}
	l.copy = l.stored.copy()
	l.copy.Bind(following.Settings.Into(&l.settings), keys.Specs.IntoAs(&l.groups, onlyNumber))
	return l
}

// decide starts no process and writes nothing while the branch stays the same.
func (l *leader) decide(m runner.Moment) runner.Steps {
	if settingsAt := l.copy.Revision(layout.FollowSettings); settingsAt != l.settingsAt {
		if len(m.Running) > 0 { // a revision that is stored is left to its rollout
			return runner.Steps{Stop: slices.Collect(maps.Keys(m.Running))}
		}
		l.memory = memory{settingsAt: settingsAt}
	}
	if l.settings.URL == "" || l.settings.IsPaused { // without a URL, they are deleted or damaged
		return runner.Steps{}
	}
	if steps := l.recordOutcomes(m.Now); len(steps.Writes) > 0 {
		return steps
	}
	l.ended, l.drifted = nil, nil
	steps := l.advance(m)
	switch {
	case m.Running[pollJob]:
	case m.Now.Before(l.nextPoll):
		steps.WakeIn(l.nextPoll.Sub(m.Now))
	default:
		steps.Jobs = append(steps.Jobs, l.poll(m.Now))
	}
	return steps
}

func (l *leader) recordOutcomes(now time.Time) runner.Steps {
	if l.ended == nil && l.drifted == nil {
		return runner.Steps{}
	}
	next := l.stored
	if l.drifted != nil {
		next.Drift = *l.drifted
	}
	if l.ended != nil {
		next = next.endedBy(*l.ended, l.triedWith, now)
		if notBefore := now.Add(l.ended.RetryAfter); l.ended.RetryAfter > 0 && notBefore.After(l.nextPoll) {
			l.nextPoll = notBefore
		}
	}
	return l.save(next, func() { l.ended, l.drifted = nil, nil })
}

// save returns the steps that store some progress if it is new, and then call done.
func (l *leader) save(next progress, done func()) runner.Steps {
	steps := runner.Steps{Stored: done}
	if writes := l.stored.writesFor(next); len(writes) > 0 {
		unchanged := []keyspace.Condition{l.copy.Unchanged(layout.FollowSettings), l.copy.Unchanged(layout.FollowState)} // a try writes the results
		var notes []string
		if l.ended != nil {
			notes = l.ended.Notes
		}
		steps.Writes = []runner.Txn{{If: unchanged, Then: writes, Event: eventOf(l.stored.Attempt, next.State, notes)}}
	}
	return steps
}

// advance begins, resumes or retries the attempt for the commit that a poll has found.
func (l *leader) advance(m runner.Moment) runner.Steps {
	if l.polled == nil {
		return runner.Steps{}
	}
	p, next := *l.polled, l.stored.completed(l.groups, m.Now)
	next.Unreadable, next.Polled = p.failure, l.settings.Version
	forget := func() { l.polled = nil }
	if p.failure != "" {
		return l.save(next, forget)
	}
	isNew := next.Attempt.Cause != gitsource.Cause{Head: p.head, Request: l.settings.Request}
	hasOtherSecrets := !maps.Equal(p.secrets, l.triedWith)
	hasVariables := hasOtherSecrets && hasNewVariables(next.Attempt, p.secrets)
	isRetry := (l.polls >= l.retryAt || hasOtherSecrets) && !next.Attempt.Outcome.IsFinal()
	hasNewSettings := l.stored.Polled != l.settings.Version
	mayHaveNewSigners := hasNewSettings && l.settings.Signers.Count() > 0 // who have to vouch for the commit too
	mayHaveNewKey := hasNewSettings && l.settings.SOPSKey != ""
	isInTheWay := hasVariables || awaitsRetry(next.Results) && m.Now.Sub(l.triedAt) >= longTry
	tries := l.tries + 1
	switch {
	case m.Running[tryJob] && (isNew || isInTheWay && onlyWatches(next.Results, l.groups)):
		return runner.Steps{Stop: []string{tryJob}}
	case m.Running[tryJob]:
		return l.save(next, forget)
	case isNew:
		next, tries = next.begun(l.settings, p.head, l.groups, m.Now), 1
	case hasVariables, mayHaveNewSigners, mayHaveNewKey, isRetry && hasNewSettings: // as after a consent
		next, tries = next.resumed(m.Now), 1
	case !isRetry:
		steps := l.save(next, forget)
		if l.polls%pollsPerDriftCheck == 0 {
			steps.Jobs = []runner.Job{l.checkDrift()}
		}
		return steps
	}
	steps := l.save(next, func() { l.polled, l.tries, l.triedWith, l.triedAt = nil, tries, p.secrets, m.Now })
	t := try{Repository: p.repository, Attempt: next.Attempt, HasNewVariables: hasNewVariables(next.Attempt, p.secrets)}
	steps.Stop, steps.Jobs = []string{driftJob}, []runner.Job{l.try(t)}
	return steps
}

// job adds the fence on the settings. A job that was stopped has no outcome.
func (l *leader) job(name string, run func(context.Context, *clientv3.Client) (runner.Outcome, error)) runner.Job {
	settingsAt := l.settingsAt
	return runner.Job{Name: name, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		outcome, err := run(following.Settings.Fence(ctx, settingsAt), store)
		if err != nil || ctx.Err() != nil {
			return nil, err
		}
		return outcome, nil
	}}
}

func (l *leader) poll(now time.Time) runner.Job {
	settings, nextPoll := l.settings, now.Add(max(l.settings.Interval, gitsource.MinInterval))
	return l.job(pollJob, func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		p, err := l.readHead(ctx, store, settings)
		if p.notBefore.After(nextPoll) {
			nextPoll = p.notBefore
		}
		return func() { l.polled, l.polls, l.nextPoll = &p, l.polls+1, nextPoll }, err
	})
}

func (r Replica) readHead(ctx context.Context, store *clientv3.Client, settings gitsource.Settings) (p poll, err error) {
	credential, err := following.Credential(ctx, store, settings)
	if errors.Is(err, following.ErrNoSecret) { // it existed when the settings were stored, so its name is no mistyped token
		return poll{failure: fmt.Sprintf("the cluster lacks the secret %s; store it with 'nodectl secret set %[1]s --no-nodes'", settings.Secret)}, nil
	}
	if err != nil {
		return p, err
	}
	p.repository = remote.Repository{Settings: settings, Credential: credential}
	p.head, err = r.Head(p.repository, ctx)
	if err != nil {
		failure := strings.ToValidUTF8(err.Error(), "\ufffd") // as the store returns it
		return poll{failure: failure, notBefore: time.Now().Add(remote.RetryAfter(err))}, nil
	}
	p.secrets, err = following.SecretVersions(ctx, store)
	return p, err
}

func (l *leader) try(t try) runner.Job {
	return l.job(tryJob, func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		v, err := l.apply(ctx, store, t)
		return func() { l.ended, l.retryAt = &v, l.polls+pollsBeforeRetry(l.tries) }, err
	})
}

func (l *leader) checkDrift() runner.Job {
	groups := slices.Sorted(maps.Keys(l.stored.Groups))
	return l.job(driftJob, func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		drift, err := l.Drift(ctx, store, groups)
		return func() { l.drifted = &drift }, err
	})
}
