//go:build !client

package gitsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// pollsPerDriftCheck keeps the check rare, because each node compares its files for it.
const pollsPerDriftCheck = 15

// A leader polls with one version of the settings. It keeps polling during an attempt, so that a correction need not wait for a soak.
type leader struct {
	Replica
	settings gitsource.Settings
	progress *progress

	polls   int
	running *job // or nil
	// tries counts those of the present attempt. The next is at the poll retryAt, or when the secrets differ from triedWith.
	tries, retryAt int
	triedWith      map[string]string
}

type job struct {
	cancel context.CancelFunc
	done   chan error
}

// run returns when ctx ends or the store fails.
func (l *leader) run(ctx context.Context) error {
	defer l.stop()
	ticker := time.NewTicker(l.settings.Interval)
	defer ticker.Stop()
	for {
		if err := l.poll(ctx); err != nil {
			return err
		}
		if err := l.wait(ctx, ticker.C); err != nil {
			return err
		}
	}
}

func (l *leader) wait(ctx context.Context, tick <-chan time.Time) error {
	for {
		var done chan error
		if l.running != nil {
			done = l.running.done
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
			return nil
		case err := <-done:
			l.running.cancel()
			l.running, l.retryAt = nil, l.polls+pollsBeforeRetry(l.tries)
			if err != nil {
				return err
			}
		}
	}
}

// stop leaves a revision that is stored to its rollout.
func (l *leader) stop() {
	if l.running != nil {
		l.running.cancel()
		err := <-l.running.done
		l.Log.WithError(err).Debug("stopped applying a commit")
		l.running = nil
	}
}

// poll starts no process and writes nothing while the branch stays the same.
func (l *leader) poll(ctx context.Context) error {
	l.polls++
	credential, err := following.Credential(ctx, l.Store, l.settings)
	if errors.Is(err, following.ErrNoSecret) { // it existed when the settings were stored, so its name is no mistyped token
		return l.notePoll(ctx, fmt.Sprintf("the cluster lacks the secret %s; store it with 'nodectl secret set %[1]s --no-nodes'", l.settings.Secret))
	}
	if err != nil {
		return err
	}
	repository := remote.Repository{Settings: l.settings, Credential: credential}
	head, err := repository.Head(ctx)
	if err != nil {
		return l.notePoll(ctx, err.Error())
	}
	if err := l.advance(ctx, repository, head); err != nil {
		return err
	}
	if err := l.notePoll(ctx, ""); err != nil {
		return err
	}
	if l.running == nil && l.polls%pollsPerDriftCheck == 0 {
		return l.checkDrift(ctx)
	}
	return nil
}

func (l *leader) notePoll(ctx context.Context, failure string) error {
	return l.progress.update(ctx, func(s *gitsource.State, _ *gitsource.Details) { s.Unreadable, s.Polled = failure, l.settings.Version })
}

// advance begins, resumes or retries the attempt for the branch's newest commit.
func (l *leader) advance(ctx context.Context, repository remote.Repository, head string) error {
	secrets, err := following.SecretVersions(ctx, l.Store)
	if err != nil {
		return err
	}
	state := l.progress.state()
	isNew := needsNewAttempt(state, gitsource.Cause{Head: head, Request: l.settings.Request}, secrets)
	isDue := l.polls >= l.retryAt || !maps.Equal(secrets, l.triedWith)
	isRetry := l.running == nil && isDue && !state.Attempt.Outcome.IsFinal()
	if !isNew && !isRetry {
		return nil
	}
	if isNew {
		if err := l.begin(ctx, head); err != nil {
			return err
		}
	}
	l.tries, l.triedWith = l.tries+1, secrets
	t := &try{Replica: l.Replica, progress: l.progress, repository: repository, secrets: secrets}
	ctx, cancel := context.WithCancel(ctx)
	started := &job{cancel: cancel, done: make(chan error, 1)}
	go func() { started.done <- t.run(ctx) }()
	l.running = started
	return nil
}

func (l *leader) begin(ctx context.Context, head string) error {
	l.stop()
	l.tries = 0
	m, err := records.Load(ctx, l.Store, true)
	if err != nil {
		return err
	}
	return l.progress.update(ctx, func(s *gitsource.State, d *gitsource.Details) {
		if s.Source != l.settings.Source() { // another directory deletes none of the groups of the last one
			s.Source, s.Groups, s.Drift = l.settings.Source(), nil, nil
		}
		s.Attempt, *d = newAttempt(s.Attempt, l.settings, head, m.Groups, time.Now().UTC()), gitsource.Details{}
	})
}

func (l *leader) checkDrift(ctx context.Context) error {
	client := l.client()
	defer client.Close()
	report, err := client.Drift(ctx, slices.Collect(maps.Keys(l.progress.state().Groups))...)
	if err != nil {
		return err
	}
	drift := map[string][]string{}
	for _, d := range report.Drift {
		drift[d.Group] = slices.Compact(slices.Sorted(slices.Values(append(drift[d.Group], d.Node))))
	}
	return l.progress.update(ctx, func(s *gitsource.State, _ *gitsource.Details) {
		if !maps.EqualFunc(s.Drift, drift, slices.Equal) {
			s.Drift = drift
		}
	})
}
