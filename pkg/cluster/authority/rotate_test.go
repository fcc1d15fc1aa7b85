package authority

import (
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

func TestLeakedDisks(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*fixture){}
	for role, watchOnly := range map[string]bool{"replica": forReplicas, "watcher": forWatchers} {
		for name, run := range map[string]func(*fixture, *member){
			"a routine rotation spares a node that is down": func(f *fixture, m *member) {
				rotated := get(f.Rotate(f.ctx, false))
				f.check(get(f.Retire(f.ctx)) > rotated, "no node would follow the retirement")
				f.must(f.ask(m, nil))
			},
			"a copy of a running node": func(f *fixture, m *member) {
				leaked := m.copy()
				f.check(len(f.remedy(f.first, m)) == 0, "a node was down")
				f.check(len(trust.Trusted(m.grant.Trust)) == 1 && m.id() != leaked.id(), "the key or a CA was kept")
				f.refused(f.ask(leaked, nil), Expelled, "another key")
				f.refused(f.ask(leaked.rekeying(), nil), Expelled, "another key")
				f.refused(f.ask(leaked, f.token(forReplicas)), Denied, "does not know this node")
			},
			"a node that was down": func(f *fixture, m *member) {
				leaked := m.copy()
				f.check(slices.Equal(f.remedy(f.first), []string{"n2"}), "n2 was not down")
				f.refused(f.ask(m, nil), Denied, "missed 'ca rotate --retire'")
				f.refused(f.ask(m, f.token(forReplicas)), Denied, "missed 'ca rotate --retire'") // with its old key
				f.refused(f.ask(m.rekeying(), nil), Denied, "missed 'ca rotate --retire'")
				f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), "no quorum")
				expired := f.token(forReplicas)
				f.now = f.now.Add(2 * time.Hour)
				f.refused(f.ask(m, expired), Denied, "expired")
				t := f.token(forReplicas)
				f.must(f.ask(m, t))
				f.check(m.grant.Node.Replica == !watchOnly, "it has another part")
				f.refused(f.ask(leaked, nil), Expelled, "another key")
				f.refused(f.ask(f.newMember(), t), Denied, "is spent")
			},
			"a remedy that was interrupted": func(f *fixture, m *member) {
				leaked := m.copy()
				f.rekey(f.first, m)
				f.now = f.now.Add(time.Second)
				get(f.update(f.ctx, func(s *snapshot, c *change) error { // the next one has begun
					f.advance(s)
					s.trust.Rekey = s.trust.Serial
					c.putTrust(s)
					return nil
				}))
				f.refused(f.ask(leaked, nil), Expelled, "another key")
				f.must(f.ask(m.rekeying(), nil))
				f.refused(f.ask(leaked, nil), Expelled, "another key")
				get(f.Remove(f.ctx, "n2"))
				f.refused(f.ask(leaked, nil), Expelled, "was removed")
			},
		} {
			cases[role+"/"+name] = func(f *fixture) { run(f, f.join(watchOnly)) }
		}
	}
	cases["a watcher's token lets no replica back"] = func(f *fixture) {
		replica, watcher := f.join(forReplicas), f.join(forReplicas)
		f.remedy(f.first)
		f.refused(f.ask(replica.rekeying(), f.token(forWatchers)), Denied, "the token is for watchers")
		get(f.Remove(f.ctx, "n2"))
		f.must(f.ask(watcher.rekeying(), f.token(forWatchers)))
		f.isWatcher(watcher)
	}
	cases["the response with the new key was lost"] = func(f *fixture) {
		m := f.join(forWatchers)
		f.rekey(f.first)
		f.must(f.ask(m.rekeying().copy(), nil))
		get(f.Rotate(f.ctx, true))
		next := m.next
		f.must(f.ask(m, nil))
		f.check(m.key == next, "it has another key")
	}
	each(t, 2, cases)
}

func TestRekeyWaitsForRunningNodesAndAQuorum(t *testing.T) {
	const serial = 5
	stand := &members{}
	for n := 1; n <= 4; n++ {
		get(stand.MemberAddAsLearner(t.Context(), []string{peerURL(address(n))}))
		stand.list[n-1].IsLearner = n == 4
	}
	for states, want := range map[string]struct {
		behind, down int
		quorum       bool
	}{ // of three voters, a learner and a watcher: New key, Running with the old, Down
		"NNNNN": {0, 0, true}, "NNDDD": {0, 3, true}, "NDDNN": {0, 2, false}, "NNNNR": {1, 0, true}, "NRRNN": {2, 0, false},
	} {
		var entries []registry.Entry
		for i, state := range states {
			e := registry.Entry{Node: registry.Node{Name: string(rune('a' + i)), Address: address(i + 1), Replica: i < 4, KeySerial: serial - 1}}
			if state == 'N' {
				e.KeySerial = serial
			}
			if state != 'D' {
				e.Status = &registry.Status{}
			}
			entries = append(entries, e)
		}
		got := rekeyProgress(entries, get(stand.MemberList(t.Context())), serial)
		if len(got.behind) != want.behind || len(got.down) != want.down || got.quorum != want.quorum {
			t.Errorf("%s: got %+v, want %+v", states, got, want)
		}
	}
}
