//go:build !client

package gitsync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

const (
	interval = time.Minute
	ttl      = 10 * time.Second
)

// A fleet has replicas that follow a repository in which each commit has another config for the group web.
type fleet struct {
	t        *testing.T
	store    *kvtest.Store
	operator *clientv3.Client
	settings gitsource.Settings

	mu sync.Mutex
	repository
	polls int
	tries []string // each as REPLICA:COMMIT
}

type repository struct {
	head        string
	isDown      bool
	cannotFetch bool
	takes       time.Duration // between the start of a try and its revision
	drift       map[string][]string
}

func inFleet(t *testing.T, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, store: kvtest.New(), repository: repository{head: "one"}}
		f.operator = f.connect("operator").Client
		f.follow(func(s *gitsource.Settings) { s.URL, s.Interval = "https://git.test/fleet", interval })
		test(t, f)
	})
}

func (f *fleet) connect(name string) *kvtest.Conn {
	conn := storetest.Connect(f.store, name, layout.Operator)
	f.t.Cleanup(conn.Close)
	return conn
}

func (f *fleet) follow(edit func(*gitsource.Settings)) {
	edit(&f.settings)
	f.settings.Version++
	require.NoError(f.t, following.Settings.Set(f.t.Context(), f.operator, f.settings))
	synctest.Wait()
}

func (f *fleet) set(r repository) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.repository = r
}

// start runs a replica until the test ends.
func (f *fleet) start(name string) *kvtest.Conn {
	conn := f.connect(name)
	election := Election(Replica{
		Log: storetest.Quiet(), Head: f.readHead,
		apply: func(ctx context.Context, store *clientv3.Client, t try) (verdict, error) {
			v, err := f.apply(ctx, store, &t, name)
			v.Commit = t.Attempt.Commit
			return v, err
		},
		Drift: f.readDrift,
	})
	var running sync.WaitGroup
	running.Go(func() {
		runner.Runner{Store: conn.Client, Node: name, TTL: ttl, Log: storetest.Quiet()}.Run(f.t.Context(), election)
	})
	f.t.Cleanup(running.Wait)
	synctest.Wait()
	return conn
}

func (f *fleet) readHead(remote.Repository, context.Context) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.polls++
	if f.isDown {
		return "", errors.New("connection refused \xff")
	}
	return f.head, nil
}

func (f *fleet) readDrift(context.Context, *clientv3.Client, []string) (map[string][]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.drift, nil
}

func (f *fleet) apply(ctx context.Context, store *clientv3.Client, t *try, replica string) (verdict, error) {
	f.mu.Lock()
	r := f.repository
	f.tries = append(f.tries, replica+":"+t.Attempt.Head)
	f.mu.Unlock()
	if r.cannotFetch {
		return verdict{Outcome: gitsource.Delayed, Reason: "cannot fetch it"}, nil
	}
	t.Attempt.Commit.Author = "ann@example.com"
	ctx, err := t.start(ctx, store, func(p progress) progress {
		p.Groups, p.Read = map[string]string{"web": ""}, t.Attempt.Head
		return p
	})
	if err != nil {
		return verdict{}, err
	}
	groups, err := catalog.Open(ctx, store, nil)
	if err != nil {
		return verdict{}, err
	}
	select {
	case <-time.After(r.takes):
	case <-ctx.Done():
	}
	config := fmt.Appendf(nil, `{"ignition": {"version": "3.4.0"}, "storage": {"files": [{"path": "/etc/%s"}]}}`, t.Attempt.Head)
	_, _, err = catalog.Writer{Store: store}.Set(ctx, groups, groups.Draft("web", config), t.Attempt.Commit.AsAuthor())
	if err != nil {
		return verdict{Outcome: gitsource.Delayed, Details: gitsource.Details{Error: err.Error()}}, nil
	}
	return verdict{Outcome: gitsource.Applied}, nil
}

func (f *fleet) state() gitsource.State {
	s, err := keys.FollowState.Get(f.t.Context(), f.operator)
	require.NoError(f.t, err)
	return s
}

func (f *fleet) web() rollout.Group {
	g, err := keys.Specs.At("web").Get(f.t.Context(), f.operator)
	require.NoError(f.t, err)
	return g
}

// revisions returns the commit of each.
func (f *fleet) revisions() (commits []string) {
	for _, r := range f.web().Revisions {
		commits = append(commits, strings.Fields(r.Author)[1])
	}
	return commits
}

// events returns those of commits, each as AUTHOR TARGET RESULT.
func (f *fleet) events() (all []string) {
	stored, _, err := keyspace.Map[events.Event](layout.Events).Entries(f.t.Context(), f.operator)
	require.NoError(f.t, err)
	for _, e := range stored {
		if e.Value.Role == events.Commit {
			all = append(all, fmt.Sprint(e.Value.Author, " ", e.Value.Target, " ", e.Value.Result))
		}
	}
	return all
}

func TestACommitIsAppliedOnceWithItsEvents(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.start("a")
		standby := f.start("b")
		s := f.state()
		require.Equal(t, gitsource.Applied, s.Attempt.Outcome)
		require.Equal(t, gitsource.Commit{ID: "one", Author: "ann@example.com"}, s.Applied)
		require.Equal(t, f.settings.Version, s.Polled)
		require.ElementsMatch(t, []string{"commit one (ann@example.com) group/web started", "commit one (ann@example.com) commit/one ok"}, f.events())

		revision, traffic := f.store.Revision, standby.Traffic()
		synctest.Sleep(60 * interval)
		require.Equal(t, 61, f.polls)
		require.Equal(t, []string{"a:one"}, f.tries)
		require.Equal(t, revision, f.store.Revision, "an idle leader writes nothing")
		require.Equal(t, traffic, standby.Traffic())

		f.set(repository{head: "two"})
		synctest.Sleep(interval)
		require.Equal(t, []string{"one", "two"}, f.revisions())
		require.Equal(t, map[string]int{"web": 1}, f.state().Attempt.Before)
	})
}

func TestADelayedCommitIsRetriedEverLessOftenAndHasOneEvent(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.set(repository{head: "one", cannotFetch: true})
		f.start("a")
		synctest.Sleep(14 * interval)
		require.Len(t, f.tries, 4, "at the polls 0, 2, 6 and 14")
		require.Equal(t, gitsource.Delayed, f.state().Attempt.Outcome)
		require.Equal(t, []string{"commit one commit/one failed"}, f.events())

		f.set(repository{head: "one"})
		f.store.Put(layout.SecretIndex+"token", `{"version": "new"}`, 0)
		synctest.Sleep(interval)
		require.Equal(t, "one", f.state().Applied.ID, "a new secret may be the repair")
	})
}

func TestANewCommitSupersedesOneThatIsUnderWay(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.set(repository{head: "one", takes: time.Hour})
		f.start("a")
		synctest.Sleep(5 * interval)
		require.Equal(t, map[string]string{"web": ""}, f.state().Groups, "a later commit may delete it")
		f.set(repository{head: "two"})
		synctest.Sleep(2 * time.Hour)
		require.Equal(t, []string{"a:one", "a:two"}, f.tries)
		require.Equal(t, []string{"two"}, f.revisions())
		require.Len(t, f.events(), 2, "the first has no outcome")
	})
}

func TestTheLateRevisionOfASupersededCommitIsNotStored(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.set(repository{head: "one", takes: interval - time.Second})
		a := f.start("a")
		a.Delay(10 * time.Second)
		synctest.Sleep(interval - time.Second)
		a.Heal()
		f.set(repository{head: "two", takes: time.Minute})
		synctest.Sleep(30 * time.Second)
		require.Empty(t, f.revisions())
		synctest.Sleep(time.Minute)
		require.Equal(t, []string{"two"}, f.revisions())
	})
}

func TestAnotherReplicaTakesACommitUp(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.set(repository{head: "one", takes: time.Hour})
		a := f.start("a")
		f.start("b")
		f.set(repository{head: "one"})
		a.Cut()
		synctest.Sleep(ttl)
		require.Equal(t, []string{"a:one", "b:one"}, f.tries)
		require.Equal(t, "one", f.state().Applied.ID)
		a.Heal()
		synctest.Sleep(2 * time.Hour)
		require.Equal(t, []string{"one"}, f.revisions())
	})
}

func TestALeaderThatDoesNotNoticeItsEndWritesNothing(t *testing.T) {
	for name, depose := range map[string]func(*fleet){
		"its lease expires":       func(f *fleet) { f.store.Expire(clientv3.LeaseID(f.store.Get(layout.FollowLeader).Lease)) },
		"following is turned off": func(f *fleet) { f.store.Delete(layout.FollowSettings) },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.set(repository{head: "one", takes: time.Second})
				f.start("a").Freeze()
				depose(f)
				revision := f.store.Revision
				synctest.Sleep(10 * interval)
				require.Equal(t, revision, f.store.Revision)
			})
		})
	}
}

func TestNewSettingsAreUsedAtOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.set(repository{head: "one", takes: time.Hour})
		f.start("a")
		f.set(repository{head: "one"})
		f.follow(func(s *gitsource.Settings) { s.Interval = time.Hour })
		require.Equal(t, []string{"one"}, f.revisions())
		require.Equal(t, f.settings.Version, f.state().Polled)
		f.follow(func(s *gitsource.Settings) { *s = s.Requesting() })
		require.Len(t, f.tries, 3)

		f.follow(func(s *gitsource.Settings) { s.Secret = "git-token" })
		require.Contains(t, f.state().Unreadable, "'nodectl secret set git-token --no-nodes'")
	})
}

func TestNobodyLeadsInARehearsal(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.store.Put(layout.Recovery, `{"rehearsal": true}`, 0)
		f.start("a")
		synctest.Sleep(time.Hour)
		require.Zero(t, f.polls)
		require.Nil(t, f.store.Get(layout.FollowLeader))
		f.store.Put(layout.Recovery, `{}`, 0)
		synctest.Wait()
		require.Equal(t, []string{"one"}, f.revisions())
		f.store.Put(layout.Recovery, `{"rehearsal": true}`, 0)
		synctest.Wait()
		require.Nil(t, f.store.Get(layout.FollowLeader))
	})
}

func TestAFailedPollAndDriftAreStoredOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.start("a")
		drift := map[string][]string{"web": {"n1"}}
		revision := f.store.Revision
		f.set(repository{head: "one", drift: drift})
		synctest.Sleep(3 * pollsPerDriftCheck * interval)
		require.Equal(t, drift, f.state().Drift)
		f.set(repository{isDown: true})
		synctest.Sleep(time.Hour)
		require.Contains(t, f.state().Unreadable, "connection refused")
		require.Equal(t, revision+2, f.store.Revision)
	})
}

func TestAPauseTakesNoCommitAndKeepsTheSettings(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.start("a")
		f.follow(func(s *gitsource.Settings) { s.IsPaused = true })
		f.set(repository{head: "two"})
		synctest.Sleep(time.Hour)
		require.Equal(t, []string{"one"}, f.revisions())
		f.follow(func(s *gitsource.Settings) { s.IsPaused = false })
		require.Equal(t, []string{"one", "two"}, f.revisions())
		require.False(t, f.state().Attempt.IsAsked, "or it would run what has failed")
	})
}

func TestNewSignersHaveTheCommitCheckedAgainWithoutARequest(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.start("a")
		f.follow(func(s *gitsource.Settings) { s.Signers.SSH = []string{"key"} })
		synctest.Sleep(time.Hour)
		require.Len(t, f.tries, 2)
		require.False(t, f.state().Attempt.IsAsked)
	})
}
