//go:build !client

package gitsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/fleet/coordinator"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A site is a fleet with the real plan, coordinator and follower, and one node. A config's text tells that node what to do with it.
type site struct {
	*fleet
	nodeapi.Transport
	files   map[string]string
	changes []remote.Change   // newest first
	held    map[string]string // the node's digests, by group
	texts   map[string][]byte // likewise
	trial   []provision.GroupDocument
	runs    map[string]int // how often the node has tried each text
	isMute  bool           // the node does not say what it would lose
}

func config(path, text string) string {
	return fmt.Sprintf("variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: /etc/%s, contents: {inline: %s}}]}\n", path, text)
}

func onSite(t *testing.T, first map[string]string, test func(*testing.T, *site)) {
	dir := t.TempDir()
	inFleet(t, func(t *testing.T, f *fleet) {
		s := &site{fleet: f, files: map[string]string{}, held: map[string]string{}, texts: map[string][]byte{}, runs: map[string]int{}}
		f.store.Put(layout.Nodes+"n1", `{"name": "n1", "machineID": "n1"}`, 0)
		f.store.Put(layout.Live+"n1", registry.Live.At("n1").Encode(registry.Status{Compose: project.OwnAbility}), 0)
		s.commit("ann", first)
		elections := runner.Runner{Store: f.connect("n1").Client, Node: "n1", TTL: ttl, Log: storetest.Quiet()}
		replica := Replica{Dir: dir, Log: storetest.Quiet(), Head: f.readHead, Fetch: s.fetch, Nodes: s, Drift: f.readDrift}
		var running sync.WaitGroup
		running.Go(func() { elections.Run(t.Context(), Election(replica)) })
		running.Go(func() { elections.Run(t.Context(), coordinator.Election(storetest.Quiet())) })
		running.Go(func() { follower.Follow(t.Context(), f.operator, "n1", s.obey, storetest.Quiet()) })
		t.Cleanup(running.Wait)
		synctest.Sleep(2 * interval)
		test(t, s)
	})
}

// commit deletes the files whose texts are empty.
func (s *site) commit(author string, files map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.files, files)
	maps.DeleteFunc(s.files, func(_, text string) bool { return text == "" })
	s.head = fmt.Sprint("c", len(s.changes)+1)
	s.changes = slices.Insert(s.changes, 0, remote.Change{Commit: gitsource.Commit{ID: s.head, Author: author}, Paths: slices.Collect(maps.Keys(files))})
}

func (s *site) push(files map[string]string) {
	s.commit("ann", files)
	synctest.Sleep(2 * interval)
}

func (s *site) fetch(_ context.Context, r remote.Request) remote.Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Dir == "" {
		return remote.Reply{IsAncestor: true}
	}
	for name, text := range s.files {
		name = filepath.Join(r.Dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			return remote.Reply{Failure: err.Error()}
		}
	}
	since := slices.IndexFunc(s.changes, func(c remote.Change) bool { return c.Commit.ID == r.Since })
	return remote.Reply{Commit: s.changes[0].Commit, Changes: s.changes[:max(since, 0)]}
}

func (s *site) obey(ctx context.Context, r follower.Request) (reply follower.Reply, _ error) {
	if r.Verb == follower.Try {
		clock.Sleep(ctx, r.Trial.Settle)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.Verb {
	case follower.Try:
		s.trial = r.Trial.Documents
		for _, d := range r.Trial.Documents {
			if strings.Contains(string(d.Text), "broken") {
				s.runs[d.Group]++
				reply.Failure = "it does not start"
			}
		}
	case follower.Confirm:
		for _, d := range s.trial {
			s.held[d.Group], s.texts[d.Group] = d.Digest, d.Text
		}
		maps.DeleteFunc(s.held, func(_, digest string) bool { return digest == "" })
	default:
		reply.Held = maps.Clone(s.held)
	}
	return reply, nil
}

func anyHas(configs map[string][]byte, word string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(configs)), func(text []byte) bool { return strings.Contains(string(text), word) })
}

// Call implements nodeapi.Transport.
func (s *site) Call(_ context.Context, _ registry.Node, r nodeapi.Request, each func(json.RawMessage) error) error {
	if !strings.HasPrefix(r.Path, "/v1/losses") {
		return each(json.RawMessage("{}"))
	}
	var configs map[string][]byte
	if err := json.NewDecoder(r.Body).Decode(&configs); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isMute {
		return context.DeadlineExceeded
	}
	var lost nodeplan.Losses
	next := maps.Clone(s.texts)
	maps.Copy(next, configs)
	if anyHas(configs, "locks") || anyHas(s.texts, "admin") && !anyHas(next, "admin") {
		lost.Ports = []uint16{22}
	}
	return each(json.RawMessage(keyspace.Key[nodeplan.Losses]("").Encode(lost)))
}

func (s *site) snapshot() following.Snapshot {
	now, err := following.Read(s.t.Context(), s.operator)
	require.NoError(s.t, err)
	require.NoError(s.t, now.ReadDetails(s.t.Context(), s.operator))
	return now
}

// requireTable takes GROUP COMMIT OUTCOME for each group.
func (s *site) requireTable(want ...string) {
	s.t.Helper()
	now := s.snapshot()
	var got []string
	for _, name := range slices.Sorted(maps.Keys(now.State.Results)) {
		got = append(got, fmt.Sprint(name, " ", now.State.Results[name].Commit.ID, " ", now.State.Results[name].Outcome))
	}
	require.Equal(s.t, want, got, "%+v %+v", now.Details, now.Dossiers)
}

func (s *site) has(group string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held[group] != ""
}

func (s *site) timesTried(group string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runs[group]
}

func (s *site) approve(code string) {
	now := s.snapshot()
	next, _, err := now.Approve(code, now.Dossiers)
	require.NoError(s.t, err)
	s.follow(func(settings *gitsource.Settings) { *settings = next })
	synctest.Sleep(interval)
}

func (s *site) groups() *catalog.Catalog {
	groups, err := catalog.Open(s.t.Context(), s.operator, nil)
	require.NoError(s.t, err)
	return groups
}

func (s *site) latest(group string) rollout.Revision { return s.groups().Groups[group].Latest() }

func (s *site) setByHand(group, text string) { s.setFrom(nil, group, text) }

func (s *site) setFrom(directory *catalog.Declaration, group, text string) {
	groups := s.groups()
	d := groups.Draft(group, []byte(text))
	d.Declaration = directory
	_, _, err := catalog.Writer{Store: s.operator}.Set(s.t.Context(), groups, d, "bob")
	require.NoError(s.t, err)
	synctest.Sleep(interval)
}

func (s *site) operate(group string, act func(catalog.Writer, context.Context, *catalog.Catalog, string) error) {
	require.NoError(s.t, act(catalog.Writer{Store: s.operator}, s.t.Context(), s.groups(), group))
	synctest.Sleep(interval)
}

func TestAGroupHoldsUpNoOther(t *testing.T) {
	first := map[string]string{"agent.bu": config("agent", "1"), "bob.bu": config("bob", "1"), "typo.bu": config("typo", "1"), "users.bu": config("users", "1")}
	onSite(t, first, func(t *testing.T, s *site) {
		s.requireTable("agent c1 applied", "bob c1 applied", "typo c1 applied", "users c1 applied")
		s.push(map[string]string{"agent.bu": config("agent", "broken"), "typo.bu": "variant: fcos\nversion: 1.5.0\nhunter2: 1\n"})
		tries := s.timesTried("agent")
		s.push(map[string]string{"users.bu": config("users", "2"), "bob.bu": ""})
		s.requireTable("agent c2 failed", "typo c2 invalid", "users c3 applied")
		require.False(t, s.has("bob"))
		require.True(t, s.has("typo"), "a group that cannot be loaded is not deleted")
		now := s.snapshot()
		require.Equal(t, "typo.bu:3", now.State.Results["typo"].Position())
		require.Contains(t, now.Dossiers["typo"].Error, "hunter2")
		require.NotContains(t, string(s.store.Get(layout.FollowState).Value), "hunter2")

		synctest.Sleep(time.Hour)
		s.push(map[string]string{"README.md": "text", "typo.bu": first["typo.bu"]})
		s.requireTable("agent c2 failed", "typo c4 applied", "users c3 applied")
		require.Equal(t, tries, s.timesTried("agent"))
		require.Equal(t, "c1", s.state().Applied.ID)

		s.follow(func(settings *gitsource.Settings) { *settings = settings.Requesting() })
		synctest.Sleep(time.Hour)
		require.Equal(t, tries+1, s.timesTried("agent"))
		s.push(map[string]string{"agent.bu": config("agent", "2")})
		require.Equal(t, "c5", s.state().Applied.ID)
	})
}

func TestASoakHoldsUpNoOtherGroup(t *testing.T) {
	const soak = "# x-corebox: {canary: 1, soak: 1h}\n"
	onSite(t, map[string]string{"a.bu": soak + config("a", "1"), "b.bu": config("b", "1")}, func(t *testing.T, s *site) {
		s.push(map[string]string{"a.bu": soak + config("a", "2"), "b.bu": config("b", "2")})
		s.requireTable("a c2 applying", "b c2 applied")
		s.push(map[string]string{"b.bu": config("b", "3")})
		s.requireTable("a c2 applying", "b c3 applied")
		synctest.Sleep(2 * time.Hour)
		s.requireTable("a c2 applied", "b c3 applied")
		a, err := keys.Specs.At("a").Get(t.Context(), s.operator)
		require.NoError(t, err)
		require.Equal(t, 2, a.Latest().Number)
	})
}

func TestADeletionWaitsOnlyForWhatMayBeItsSuccessor(t *testing.T) {
	onSite(t, map[string]string{"bob.bu": config("bob", "1"), "web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		s.push(map[string]string{"web.bu": "", "www.bu": "{"})
		s.push(map[string]string{"bob.bu": ""})
		s.requireTable("web c2 delayed", "www c2 invalid")
		require.Equal(t, "it waits for group www", s.state().Results["web"].Reason)
		s.push(map[string]string{"www.bu": config("web", "2")})
		s.requireTable("www c4 applied")
		require.Equal(t, []string{"www"}, slices.Collect(maps.Keys(s.state().Groups)))
	})
}

func TestAConsentIsForTheContentOfOneGroup(t *testing.T) {
	onSite(t, map[string]string{"ssh.bu": config("ssh.conf", "1"), "web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		s.push(map[string]string{"ssh.bu": config("ssh.conf", "locks"), "web.bu": config("web", "2")})
		s.requireTable("ssh c2 needs consent", "web c2 applied")
		code := s.snapshot().Dossiers["ssh"].ApprovalCode("ssh")

		s.mu.Lock()
		s.isMute = true
		s.mu.Unlock()
		s.push(map[string]string{"web.bu": config("web", "3")})
		synctest.Sleep(time.Hour)
		s.requireTable("ssh c2 needs consent", "web c3 applied")
		s.mu.Lock()
		s.isMute = false
		s.mu.Unlock()

		s.approve(code)
		s.requireTable("ssh c2 applied", "web c3 applied")
		s.push(map[string]string{"ssh.bu": config("ssh.conf", "1")})
		s.push(map[string]string{"ssh.bu": config("ssh.conf", "locks")})
		s.requireTable("ssh c5 needs consent", "web c3 applied")
		now := s.snapshot()
		_, _, err := now.Approve(code, now.Dossiers)
		require.Error(t, err)
	})
}

func TestANodeThatIsSilentChecksTheRevisionItself(t *testing.T) {
	onSite(t, map[string]string{"web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		require.Empty(t, s.web().Latest().Unchecked.Nodes)
		s.mu.Lock()
		s.isMute = true
		s.mu.Unlock()
		s.push(map[string]string{"web.bu": config("web", "2")})
		require.Equal(t, []string{"n1"}, s.web().Latest().Unchecked.Nodes)
	})
}

func TestOnlyACommitReplacesAChangeByHand(t *testing.T) {
	onSite(t, map[string]string{"typo.bu": "{", "web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		s.setByHand("web", config("web", "mine"))
		synctest.Sleep(time.Hour)
		require.Equal(t, "bob", s.web().Latest().Author)
		s.push(map[string]string{"README.md": "text"})
		require.Equal(t, "commit c2 (ann)", s.web().Latest().Author)
		s.requireTable("typo c1 invalid", "web c1 applied")
	})
}

func TestTheEventOfAGroupHasItsAuthors(t *testing.T) {
	onSite(t, map[string]string{"web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		s.commit("bob", map[string]string{"web.bu": config("web", "2")})
		s.commit("dave", map[string]string{"README.md": "text", "new.YAML": "{}"})
		synctest.Sleep(2 * interval)
		require.Contains(t, s.events(), "commit c3 (bob) group/web started")
		require.NotContains(t, s.events(), "commit c3 (dave) group/web started")
		require.Contains(t, s.snapshot().Details.Notes[0], "new.YAML: warning: it is ignored")
		stored, _, err := keyspace.Map[events.Event](layout.Events).Entries(t.Context(), s.operator)
		require.NoError(t, err)
		at := slices.IndexFunc(stored, func(e keyspace.Entry[events.Event]) bool { return e.Value.Target == "commit/c3" })
		require.Regexp(t, "warnings? in 'nodectl follow'", stored[at].Value.Detail)
	})
}
