package authority

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (f *fixture) testimony() Testimony {
	s := f.state()
	return Testimony{Trust: s.trust, CA: s.ca}
}

func (f *fixture) remembers(known registry.Trust) {
	f.t.Helper()
	f.check(!trust.Lacks(f.state().trust, known, f.now), "the store knows less than the survivor")
	f.check(!get(f.Remind(f.ctx, known)), "a second reminder changed something")
}

func TestSurvivorsRemindARestoredStore(t *testing.T) {
	t.Parallel()
	each(t, 2, map[string]func(*fixture){
		"of credentials, tokens and nodes": func(f *fixture) {
			replica, watcher, t := f.join(forReplicas), f.join(forWatchers), f.token(forReplicas)
			get(f.Issue(f.ctx, "alice", layout.Operator, time.Hour))
			get(f.Issue(f.ctx, "bob", layout.Operator, time.Hour))
			restore := f.backup()
			get(f.Revoke(f.ctx, "alice"))
			f.must(f.RevokeToken(f.ctx, t.ID()))
			get(f.remove(f.ctx, target{name: "n2"})) // as an earlier release does, without a new CA
			get(f.Remove(f.ctx, "n3"))
			known := f.state().trust
			restore()
			get(f.Revoke(f.ctx, "bob")) // which lifts the serial above the survivor's
			f.check(get(f.Remind(f.ctx, known)), "nothing was forgotten")
			f.remembers(known)
			f.check(len(get(f.Review(f.ctx))) == 0 && !f.has("n2") && !f.has("n3"), "a record came back")
			f.refused(f.ask(replica, nil), Expelled, "was removed")
			f.refused(f.ask(watcher, nil), Expelled, "was removed")
			f.refused(f.ask(f.newMember(), t), Denied, "was revoked")
		},
		"a removed node's successor waits until the record is gone": func(f *fixture) {
			f.join(forWatchers)
			restore := f.backup()
			get(f.Remove(f.ctx, "n2"))
			f.nodes--
			successor := f.join(forWatchers)
			restore()
			s := get(f.update(f.ctx, func(s *snapshot, c *change) error { // another node's reminder has come this far
				s.trust = successor.grant.Trust
				c.putTrust(s)
				return nil
			}))
			f.refused(f.ask(successor, nil), Denied, "an earlier node n2")
			f.must(f.repeatChanges(f.ctx, s))
			f.isWatcher(successor)
		},
		"of a rotation whose key is lost": func(f *fixture) {
			restore, first := f.backup(), trust.Signer(f.state().trust)
			get(f.Rotate(f.ctx, false))
			known := f.state().trust
			restore()
			get(f.Remind(f.ctx, known))
			f.remembers(known)
			got := trust.Trusted(f.state().trust)
			f.check(len(got) == 3 && slices.Equal(got[1:], []string{first, trust.Signer(known)}), "trusted: %v", got)
		},
		"of a leak": func(f *fixture) {
			m := f.join(forWatchers)
			leaked, t := m.copy(), f.token(forReplicas)
			restore, first := f.backup(), trust.Signer(f.state().trust)
			f.remedy(f.first, m)
			restore()
			get(f.Remind(f.ctx, m.grant.Trust))
			f.remembers(m.grant.Trust)
			f.check(!slices.Contains(trust.Trusted(f.state().trust), first), "the retired CA is trusted")
			f.refused(f.ask(f.newMember(), t), Denied, "does not know this token")
			f.refused(f.ask(leaked.rekeying(), nil), Denied, "missed 'ca rotate --retire'")
			f.isWatcher(m)
			f.refused(f.ask(leaked, nil), Expelled, "another key")
		},
		"a replica does so before it decides anything": func(f *fixture) {
			m := f.join(forWatchers)
			restore := f.backup()
			get(f.Remove(f.ctx, "n2"))
			get(f.Rotate(f.ctx, true))
			own := f.testimony()
			restore()
			f.Own = func() (Testimony, error) { return own, nil }
			f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), "no quorum")
			f.refused(f.ask(m, nil), Expelled, "was removed")
			f.check(f.state().ca.Cert.Equal(own.CA.Cert) && f.state().trust.CAs == own.Trust.CAs, "the store has another CA")
		},
		"and before it believes a reminder": func(f *fixture) {
			restore, leaked := f.backup(), f.testimony()
			get(f.Rotate(f.ctx, true))
			own := f.testimony()
			restore()
			f.Own = func() (Testimony, error) { return own, nil }
			leaked.Trust.Revoked = map[string]time.Time{f.first.id(): {}}
			f.refused(errOf(f.Remind(f.ctx, get(trust.Seal(leaked.Trust, leaked.CA)))), Denied, "has signed this")
		},
		"a store with another cluster's keys expels nobody": func(f *fixture) {
			own := f.testimony()
			other := found(f.t, f.Store, 1)
			other.Own = func() (Testimony, error) { return own, nil }
			err := other.ask(f.first, nil)
			f.check(errors.As(err, new(*registry.DamageError)), "got %v", err)
		},
	})
}

func TestRemindersNeedASeal(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*fixture){}
	stranger := get(pki.NewCA(nil))
	for name, forge := range map[string]func(*fixture, registry.Trust) registry.Trust{
		"none":    func(_ *fixture, t registry.Trust) registry.Trust { t.Seal = nil; return t },
		"altered": func(_ *fixture, t registry.Trust) registry.Trust { return t },
		"a stranger's": func(_ *fixture, t registry.Trust) registry.Trust {
			return get(trust.Seal(t, stranger))
		},
		"a stranger as the signer": func(_ *fixture, t registry.Trust) registry.Trust {
			t.CAs = pki.Encode(stranger.Cert) + t.CAs
			return get(trust.Seal(t, stranger))
		},
		"a stranger with a successor's chain": func(f *fixture, t registry.Trust) registry.Trust {
			t.CAs = pki.Encode(stranger.Cert) + t.CAs
			t = get(trust.Seal(t, stranger))
			t.Seal.Chain = pki.Encode(get(pki.NewCA(f.state().ca)).Cross()...)
			return t
		},
		"a retired CA's": func(f *fixture, t registry.Trust) registry.Trust {
			t = get(trust.Seal(t, f.state().ca))
			get(f.Rotate(f.ctx, true))
			return t
		},
		"a retired CA's successor": func(f *fixture, t registry.Trust) registry.Trust {
			heir := get(pki.NewCA(f.state().ca))
			t.CAs = pki.Encode(heir.Cert)
			get(f.Rotate(f.ctx, true))
			return get(trust.Seal(t, heir))
		},
	} {
		cases[name] = func(f *fixture) {
			claim := f.state().trust
			claim.Revoked = map[string]time.Time{f.first.id(): {}}
			f.refused(errOf(f.Remind(f.ctx, forge(f, claim))), Denied, "has signed this")
			f.must(f.ask(f.first, nil))
		}
	}
	each(t, 1, cases)
}

func TestNodesThatJoinedAfterTheBackup(t *testing.T) {
	t.Parallel()
	late := func(watchOnly bool, run func(*fixture, *member)) func(*fixture) {
		return func(f *fixture) {
			restore := f.backup()
			m := f.join(watchOnly)
			restore()
			run(f, m)
		}
	}
	expelled := func(spoil func(*fixture, *member)) func(*fixture) {
		return late(forWatchers, func(f *fixture, m *member) {
			spoil(f, m)
			f.refused(f.ask(m, nil), Expelled, "was removed")
		})
	}
	each(t, 3, map[string]func(*fixture){
		"a watcher gets no replica, and no granted label": late(forWatchers, func(f *fixture, m *member) {
			m.request.Labels, m.request.Moves = registry.Labels{"role": "db"}, 3
			f.isWatcher(m)
			f.isWatcher(m)
			n := m.grant.Node
			f.check(n.Labels["role"] == "db" && len(n.Granted) == 0 && n.Moves == 3, "%+v", n)
		}),
		"a replica whose member runs": late(forReplicas, func(f *fixture, m *member) { f.isReplica(m) }),
		"a replica with stale data": late(forReplicas, func(f *fixture, m *member) {
			f.members.list = f.members.list[:1]
			f.isWatcher(m)
			f.isReplica(m)
		}),
		"no certificate": expelled(func(_ *fixture, m *member) { m.request.Certificate = "" }),
		"expired":        expelled(func(f *fixture, _ *member) { f.now = f.now.Add(2 * time.Hour) }),
		"another key":    expelled(func(_ *fixture, m *member) { m.key = get(pki.NewKey()) }),
		"another name":   expelled(func(_ *fixture, m *member) { m.request.Name = "db" }),
		"another role":   expelled(func(_ *fixture, m *member) { m.request.Certificate = m.grant.ApplicationCert }),
		"a retired CA":   expelled(func(f *fixture, _ *member) { get(f.Rotate(f.ctx, true)) }),
		"its name is taken": late(forWatchers, func(f *fixture, m *member) {
			f.nodes--
			f.join(forWatchers)
			f.refused(f.ask(m, nil), Expelled, "another key")
		}),
	})
}

func TestTakeOver(t *testing.T) {
	t.Parallel()
	type cast struct{ heir, lost, watcher *member }
	after := func(run func(*fixture, cast)) func(*fixture) {
		return func(f *fixture) {
			lost, _, watcher := f.join(forReplicas), f.join(forReplicas), f.join(forReplicas)
			heir, t := f.newMember(), f.token(forReplicas)
			heir.request.Address, heir.request.Member, heir.request.Replica = address(1), true, true
			f.members.list = f.members.list[:1]
			record := registry.Node{Name: "n5", Address: address(1), ID: heir.id(), Replica: true}
			get(f.Store.Put(f.ctx, layout.Live+"n2", "{}"))
			for range 2 {
				g := get(f.TakeOver(f.ctx, record, f.testimony()))
				f.check(get(f.Store.Get(f.ctx, layout.Live+"n2")).Count == 0, "a lost replica is still live")
				f.check(len(g.Settings.Replicas) == 1 && slices.Equal(g.Settings.LostReplicas(), []string{"n2", "n3"}), "%+v", g.Settings)
			}
			f.refused(f.ask(f.newMember(), t), Denied, "older than a restore")
			run(f, cast{heir, lost, watcher})
			f.check(f.state().settings.Seats() == 3 && f.state().settings.MaxReplicas == 3, "%+v", f.state().settings)
		}
	}
	each(t, 3, map[string]func(*fixture){
		"the heir replaces the replica at its address": after(func(f *fixture, c cast) {
			f.isReplica(c.heir)
			f.refused(f.ask(f.first, nil), Expelled, "was removed")
		}),
		"a watcher takes no lost seat": after(func(f *fixture, c cast) { f.isWatcher(c.watcher) }),
		"unless that node is removed": after(func(f *fixture, c cast) {
			get(f.Remove(f.ctx, "n2"))
			f.check(f.state().trust.Revoked[c.lost.id()].IsZero(), "its revocation ends")
			f.isReplica(c.watcher)
		}),
		"a lost replica drops its data first": after(func(f *fixture, c cast) {
			f.isWatcher(c.lost)
			f.isReplica(c.lost)
		}),
		"a new node takes a lost seat": after(func(f *fixture, _ cast) { f.isReplica(f.join(forReplicas)) }),
		"and a lost name, but not with a watcher's token": after(func(f *fixture, c cast) {
			m := f.newMember()
			m.request.Name, m.request.Address = "n2", address(2)
			f.refused(f.ask(m, f.token(forWatchers)), Denied, "is taken")
			f.must(f.ask(m, f.token(forReplicas)))
			f.isReplica(m)
			f.refused(f.ask(c.lost, nil), Expelled, "was removed")
		}),
		"but not a watcher's name": after(func(f *fixture, _ cast) {
			m := f.newMember()
			m.request.Name = "n4"
			f.refused(f.ask(m, f.token(forReplicas)), Denied, "is taken")
		}),
	})
}

func TestLostKeysAreNamed(t *testing.T) {
	t.Parallel()
	cases := map[string]func(*fixture){}
	for _, key := range []string{layout.FormatKey, layout.Settings, layout.Trust, layout.CAKeys} {
		cases[key] = func(f *fixture) {
			f.must(registry.CheckKeys(f.ctx, f.Store))
			get(f.Store.Put(f.ctx, key, "{}"))
			f.check(registry.CheckKeys(f.ctx, f.Store) != nil, "an overwritten key passed")
			get(f.Store.Delete(f.ctx, key))
			f.fails(registry.CheckKeys(f.ctx, f.Store), key+" is missing")
			err := f.ask(f.first, nil)
			f.check(errors.As(err, new(*registry.DamageError)), "a node got %v", err)
		}
	}
	each(t, 1, cases)
}

func TestARemovalOutlastsTheNodesCertificates(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){"in an old backup": func(f *fixture) {
		m, _ := f.join(forWatchers), f.join(forWatchers)
		restore := f.backup()
		get(f.Remove(f.ctx, "n2"))
		f.now = f.now.Add(1000 * time.Hour)
		get(f.Remove(f.ctx, "n3"))
		f.now = f.now.Add(1000 * time.Hour)
		known := f.state().trust
		restore()
		f.check(trust.Forgets(f.state().trust, known, f.now), "a survivor would follow the store")
		get(f.Remind(f.ctx, known))
		f.remembers(known)
		f.refused(f.ask(m, nil), Expelled, "was removed")
	}})
}

func TestALateRenewalDoesNotReadmit(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){"by a replica that is cut off": func(f *fixture) {
		m, _ := f.join(forWatchers), f.join(forWatchers)
		cutOff := f.state()
		get(f.Remove(f.ctx, "n2"))
		f.now = f.now.Add(50 * time.Minute)
		m.request.Certificate = get(f.certify(cutOff, Grant{Node: m.grant.Node}, &m.key.PublicKey)).NodeCert
		f.now = f.now.Add(40 * time.Minute)
		get(f.Remove(f.ctx, "n3"))
		f.refused(f.ask(m, nil), Expelled, "was removed")
	}})
}

// nodeLister calls listed after each listing of the nodes.
type nodeLister struct {
	clientv3.KV
	listed func()
}

func (l nodeLister) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	reply, err := l.KV.Get(ctx, key, options...)
	if key == layout.Nodes {
		l.listed()
	}
	return reply, err
}

// afterListing runs step once, when the nodes have next been listed.
func (f *fixture) afterListing(step func()) {
	plain := f.Store.KV
	f.Store.KV = nodeLister{plain, func() {
		f.Store.KV = plain
		step()
	}}
}

func TestRepeatedRemovals(t *testing.T) {
	t.Parallel()
	restored := func(run func(*fixture, registry.Trust)) func(*fixture) {
		return func(f *fixture) {
			f.join(forReplicas)
			restore := f.backup()
			get(f.Remove(f.ctx, "n2"))
			known := f.state().trust
			restore()
			run(f, known)
		}
	}
	each(t, 2, map[string]func(*fixture){
		"a later reminder finishes them": restored(func(f *fixture, known registry.Trust) {
			get(f.update(f.ctx, func(s *snapshot, c *change) error { // the first one came this far
				s.trust = known
				c.putTrust(s)
				return nil
			}))
			f.remembers(known)
			f.check(!f.has("n2") && f.state().settings.Seats() == 1, "the record or its seat is left")
		}),
		"they go on when the client has gone": restored(func(f *fixture, known registry.Trust) {
			ctx, disconnect := context.WithCancel(f.ctx)
			defer disconnect()
			f.afterListing(disconnect)
			f.must(errOf(f.Remind(ctx, known)))
			f.check(!f.has("n2"), "the record is left")
		}),
		"another reminder is faster": restored(func(f *fixture, known registry.Trust) {
			f.afterListing(func() { get(f.Remove(f.ctx, "n2")) })
			f.must(errOf(f.Remind(f.ctx, known)))
		}),
		"they spare a new node of that name": restored(func(f *fixture, known registry.Trust) {
			var successor *member
			f.afterListing(func() {
				get(f.Remove(f.ctx, "n2"))
				f.nodes--
				successor = f.join(forWatchers)
			})
			f.must(errOf(f.Remind(f.ctx, known)))
			f.isWatcher(successor)
		}),
	})
}

func TestWhatATakeoverRevokes(t *testing.T) {
	t.Parallel()
	takeOver := func(f *fixture, name string, at int, known Testimony) {
		f.members.list = f.members.list[:1]
		f.members.list[0].Name = name
		g := get(f.TakeOver(f.ctx, registry.Node{Name: name, Address: address(at), ID: name + " as the heir", Replica: true}, known))
		f.check(g.Current && g.Settings.Seats() <= g.Settings.MaxReplicas, "current %t, %+v", g.Current, g.Settings)
	}
	revoked := func(f *fixture, m *member, want bool) {
		f.t.Helper()
		s := f.state()
		f.check(s.revokes(m.id()) == want, "%s: want revoked %t", m.request.Name, want)
	}
	each(t, 2, map[string]func(*fixture){
		"the node with the heir's name": func(f *fixture) {
			f.setLive(f.first, "boot")
			takeOver(f, "n1", 9, f.testimony())
			revoked(f, f.first, true)
			f.check(f.count(layout.Live) == 0, "its status is left")
		},
		"a replica at the heir's address, also a lost one": func(f *fixture) {
			lost := f.join(forReplicas)
			takeOver(f, "a", 1, f.testimony())
			takeOver(f, "b", 2, f.testimony())
			revoked(f, f.first, true)
			revoked(f, lost, true)
		},
		"but no watcher": func(f *fixture) {
			f.join(forReplicas)
			m := f.join(forWatchers)
			takeOver(f, "a", 3, f.testimony())
			revoked(f, m, false)
		},
		"what the heir knows from after the backup": func(f *fixture) {
			f.join(forWatchers)
			restore := f.backup()
			get(f.Remove(f.ctx, "n2"))
			get(f.Rotate(f.ctx, true))
			known := f.testimony()
			restore()
			takeOver(f, "a", 9, known)
			f.check(!f.has("n2") && f.state().ca.Cert.Equal(known.CA.Cert), "a removed node or a retired CA is back")
		},
	})
}
