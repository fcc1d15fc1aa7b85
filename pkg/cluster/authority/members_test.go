package authority

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (f *fixture) count(prefix string) int64 {
	return get(f.Store.Get(f.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count
}

func TestFounding(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){
		"erases what anybody wrote before, and nothing else": func(f *fixture) {
			stale := []string{layout.Tokens + "a", v2store.Directories + layout.Reserved + "a", v2store.Directories + "/"}
			for _, key := range append(stale, "/own") {
				get(f.Store.Put(f.ctx, key, "{}"))
			}
			found(f.t, f.Store, 1)
			for _, key := range stale {
				f.check(get(f.Store.Get(f.ctx, key)).Count == 0, "%s is left", key)
			}
			f.check(f.count("/own") == 1, "a key of the operator's is gone")
		},
		"erases nothing when it is repeated": func(f *fixture) {
			f.join(forWatchers)
			f.must(f.Found(f.ctx, f.state().ca, f.first.grant, nil))
			f.check(f.has("n2"), "a node is gone")
		},
		"keeps the founding token": func(f *fixture) {
			t, ca := f.token(forReplicas), f.state().ca
			get(f.Store.Delete(f.ctx, layout.CAKeys))
			f.must(f.Found(f.ctx, ca, f.first.grant, TicketOf(*t)))
			f.must(f.ask(f.newMember(), t))
		},
		"needs a store of one member, as a takeover does": func(f *fixture) {
			known := f.testimony()
			get(f.members.MemberAddAsLearner(f.ctx, []string{peerURL(address(9))}))
			f.fails(errOf(f.TakeOver(f.ctx, f.first.grant.Node, known)), "has 2 members")
			get(f.Store.Delete(f.ctx, layout.CAKeys))
			f.fails(f.Found(f.ctx, known.CA, f.first.grant, nil), "has 2 members")
		},
	})
}

func TestChangesOfMembers(t *testing.T) {
	t.Parallel()
	each(t, 3, map[string]func(*fixture){
		"a removal takes the node's status and disk key, and no other": func(f *fixture) {
			for _, m := range []*member{f.first, f.join(forWatchers)} {
				f.setLive(m, "boot")
				get(f.Store.Put(f.ctx, layout.Escrow+m.request.Name, "key"))
			}
			get(f.Remove(f.ctx, "n2"))
			for _, prefix := range []string{layout.Nodes, layout.Live, layout.Escrow} {
				f.check(f.count(prefix) == 1 && f.count(prefix+"n1") == 1, "%d keys below %s", f.count(prefix), prefix)
			}
		},
		"a removal that has begun keeps the node out": func(f *fixture) {
			m := f.join(forReplicas)
			plain, commits := f.Store.KV, 0
			f.Store.KV = interposer{plain, func() {
				commits++
				if commits == 2 {
					f.Store.KV = plain
					f.refused(f.ask(m, nil), Denied, "is being removed")
					f.fails(f.Promote(f.ctx, "n2"), "is being removed")
				}
			}}
			get(f.Remove(f.ctx, "n2"))
		},
		"a decision is repeated after another change": func(f *fixture) {
			m := f.join(forWatchers)
			m.request.Address = address(9)
			_, err := f.race(m, nil, func() { get(f.Remove(f.ctx, "n2")) })
			f.refused(err, Expelled, "was removed")
		},
		"two nodes do not get the last seat": func(f *fixture) {
			f.join(forReplicas)
			m := f.newMember()
			get(f.race(m, f.token(forReplicas), func() { f.join(forReplicas) }))
			f.check(!m.grant.Node.Replica, "%+v", m.grant.Settings)
		},
		"a demotion keeps a seat that was free, and waits for no node that is down": func(f *fixture) {
			f.restartTime = time.Hour
			f.join(forReplicas)
			get(f.Demote(f.ctx, "n2"))
			f.check(f.state().settings.MaxReplicas == 3, "%+v", f.state().settings)
		},
		"a replica's member moves with it": func(f *fixture) {
			m := f.join(forReplicas)
			m.request.Address = address(9)
			f.isReplica(m)
			f.check(len(f.members.list) == 2, "members: %v", f.members.list)
		},
		"watchers may swap addresses, but a new node takes none": func(f *fixture) {
			m, _, newcomer := f.join(forWatchers), f.join(forWatchers), f.newMember()
			newcomer.request.Address, m.request.Address = address(3), address(3)
			f.refused(f.ask(newcomer, f.token(forWatchers)), Denied, "belongs to node n3")
			f.must(f.ask(m, nil))
		},
		"a status that never expires locks nobody out": func(f *fixture) {
			get(f.Store.Put(f.ctx, layout.Live+"n1", `{"bootID":"other"}`))
			f.must(f.ask(f.first, nil))
		},
		"without a quorum, only a member gets a grant": func(f *fixture) {
			m, t := f.join(forWatchers), f.token(forWatchers)
			f.check(m.grant.Current, "a quorum's grant is not current")
			plain := f.Store.KV
			defer func() { f.Store.KV = plain }()
			f.Store.KV = leaderless{plain}
			f.must(f.ask(m, nil))
			f.check(!m.grant.Current, "it counts as a quorum's")
			f.fails(f.ask(f.newMember(), nil), "no quorum")
			f.fails(f.ask(f.newMember(), t), "no leader")
		},
		"a removal spares a new node of that name": func(f *fixture) {
			f.join(forWatchers)
			var successor *member
			plain, commits := f.Store.KV, 0
			f.Store.KV = interposer{plain, func() {
				commits++
				if commits == 2 {
					f.Store.KV = plain
					get(f.Remove(f.ctx, "n2"))
					f.nodes--
					successor = f.join(forWatchers)
				}
			}}
			get(f.Remove(f.ctx, "n2"))
			f.check(f.has("n2"), "its record is gone")
			f.isWatcher(successor)
		},
		"a client avoids only the replica that goes": func(f *fixture) {
			f.join(forWatchers)
			before := f.Store.Endpoints()
			defer f.Store.SetEndpoints(before...)
			f.must(errors.Join(f.Avoid(f.ctx, "n1"), f.Avoid(f.ctx, "n2")))
			f.check(slices.Equal(f.Store.Endpoints(), before), "it has changed to %v", f.Store.Endpoints())
		},
	})
}

// A leaderless store fails the plain reads that need a quorum.
type leaderless struct{ clientv3.KV }

func (l leaderless) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if !clientv3.OpGet(key, options...).IsSerializable() {
		return nil, rpctypes.ErrNoLeader
	}
	return l.KV.Get(ctx, key, options...)
}

// A stubborn store refuses so many removals of members.
type stubborn struct {
	members
	refusals int
	reason   error
}

func (s *stubborn) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	if s.refusals > 0 {
		s.refusals--
		return nil, s.reason
	}
	return s.members.MemberRemove(ctx, id)
}

func (s *stubborn) MemberPromote(_ context.Context, id uint64) (*clientv3.MemberPromoteResponse, error) {
	m := s.list[id]
	if !m.IsLearner {
		return nil, rpctypes.ErrMemberNotLearner
	}
	m.IsLearner = false
	return &clientv3.MemberPromoteResponse{}, nil
}

func TestRemovingAVoter(t *testing.T) {
	const always = 1000
	for name, test := range map[string]struct {
		refusals     int
		reason, want error
	}{
		"at once":               {0, nil, nil},
		"once the others count": {3, rpctypes.ErrUnhealthy, nil},
		"they are unhealthy":    {always, rpctypes.ErrUnhealthy, errNeeded},
		"they have not started": {always, rpctypes.ErrMemberNotEnoughStarted, errNeeded},
		"another failure":       {always, rpctypes.ErrNoLeader, rpctypes.ErrNoLeader},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &stubborn{refusals: test.refusals, reason: test.reason}
			store.list = []*etcdserverpb.Member{{Name: "n1"}, {ID: 1, IsLearner: true}, {ID: 2, IsLearner: true}}
			err := New(&clientv3.Client{Cluster: store}).removeMember(t.Context(), registry.Node{Name: "n1", Replica: true})
			isRemoved := store.list[0].Name != "n1"
			heirs := store.list[len(store.list)-2:]
			if !errors.Is(err, test.want) || isRemoved != (test.want == nil) || heirs[0].IsLearner || !heirs[1].IsLearner {
				t.Errorf("%s: got %v, members %v", name, err, store.list)
			}
		})
	}
}
