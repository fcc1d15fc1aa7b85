package authority

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

func (f *fixture) isWatcher(m *member) {
	f.t.Helper()
	f.must(f.ask(m, nil))
	_, listed := f.state().settings.Replicas[m.request.Name]
	f.check(!m.grant.Node.Replica && m.grant.CA == "" && !listed, "%s has a replica or the CA's key", m.request.Name)
}

func (f *fixture) isReplica(m *member) {
	f.t.Helper()
	f.must(f.ask(m, nil))
	listed := f.state().settings.Replicas[m.request.Name] == m.request.Address
	runs := MemberOf(f.members.list, "", m.request.Address) != nil
	f.check(m.grant.CA != "" && listed && runs, "%s has no replica: listed %t, member %t", m.request.Name, listed, runs)
}

func TestWhoGetsTheCAsKey(t *testing.T) {
	each(t, 2, map[string]func(*fixture){
		"a token with a free seat":    func(f *fixture) { f.isReplica(f.join(forReplicas)) },
		"not a token without one":     func(f *fixture) { f.join(forReplicas); f.isWatcher(f.join(forReplicas)) },
		"not a watcher's token, ever": func(f *fixture) { f.isWatcher(f.join(forWatchers)) },
		"not a watcher with a second token": func(f *fixture) {
			m := f.join(forWatchers)
			f.must(f.ask(m, f.token(forReplicas)))
			f.isWatcher(m)
		},
		"not a watcher that says it is a replica": func(f *fixture) {
			m := f.join(forWatchers)
			get(f.members.MemberAddAsLearner(f.ctx, []string{peerURL(m.request.Address)}))
			m.request.Replica = true
			f.isWatcher(m)
			m.request.Replica, m.request.Certificate = true, f.first.request.Certificate
			f.isWatcher(m)
		},
		"a watcher, when a replica is removed": func(f *fixture) {
			_, pinned, m := f.join(forReplicas), f.join(forWatchers), f.join(forReplicas)
			get(f.Remove(f.ctx, "n2"))
			f.isWatcher(pinned)
			f.isReplica(m)
		},
		"a watcher's certificates are for its key and no other role": func(f *fixture) {
			m := f.join(forWatchers)
			for role, text := range map[layout.Role]string{layout.Node: m.grant.NodeCert, layout.Application: m.grant.ApplicationCert} {
				cert := pki.Certificates(text)[0]
				onlyRole := len(cert.Subject.Organization) == 1 && pki.HasRole(cert, role)
				f.check(onlyRole && m.key.PublicKey.Equal(cert.PublicKey) && cert.Subject.SerialNumber == m.id(), "%s: %v", role, cert.Subject)
			}
		},
	})
}

func TestTokens(t *testing.T) {
	refusal := func(reason string, spoil func(*fixture, *token.Token)) func(*fixture) {
		return func(f *fixture) {
			t := f.token(forReplicas)
			spoil(f, t)
			m := f.newMember()
			f.refused(f.ask(m, t), Denied, reason)
			f.check(!f.has(m.request.Name), "the node has a record")
		}
	}
	each(t, 3, map[string]func(*fixture){
		"unknown": refusal("does not know this token", func(_ *fixture, t *token.Token) { t.Secret[0]++ }),
		"altered": refusal("was altered", func(_ *fixture, t *token.Token) { t.Uses++ }),
		"expired": refusal("expired", func(f *fixture, _ *token.Token) { f.now = f.now.Add(time.Hour + time.Second) }),
		"spent":   refusal("is spent", func(f *fixture, t *token.Token) { f.must(f.ask(f.newMember(), t)) }),
		"revoked": refusal("was revoked", func(f *fixture, t *token.Token) { f.must(f.RevokeToken(f.ctx, t.ID())) }),
		"rotated": refusal("does not know this token", func(f *fixture, _ *token.Token) { get(f.Rotate(f.ctx, false)) }),
		"rekeyed": refusal("does not know this token", func(f *fixture, _ *token.Token) { f.rekey(f.first) }),
		"none":    func(f *fixture) { f.refused(f.ask(f.newMember(), nil), Expelled, "removed") },
		"a retry spends nothing, even under another name": func(f *fixture) {
			t, m := f.token(forReplicas), f.newMember()
			m.request.Name, m.request.Rename = "n1", true
			retry := m.copy()
			f.must(f.ask(m, t))
			f.must(f.ask(retry, t))
			f.check(retry.request.Name == m.request.Name && m.request.Name != "n1", "names: %s, %s", m.request.Name, retry.request.Name)
		},
		"a revocation raises the serial, or no node would follow it": func(f *fixture) {
			before := f.state().trust.Serial
			f.must(f.RevokeToken(f.ctx, f.token(forReplicas).ID()))
			f.check(f.state().trust.Serial > before && get(f.Tickets(f.ctx))[0].Used == 0, "the serial stays, or the token counts as used")
		},
		"a list has no keys": func(f *fixture) {
			f.token(forReplicas)
			f.check(get(f.Tickets(f.ctx))[0].Key == nil, "it has one")
		},
	})
}

func TestRequestsOfNewNodes(t *testing.T) {
	cases := map[string]func(*fixture){}
	for reason, spoil := range map[string]func(*fixture, *Request){
		"the name n1 is taken":    func(_ *fixture, r *Request) { r.Name = "n1" },
		"the same machine ID":     func(f *fixture, r *Request) { r.MachineID = f.first.request.MachineID },
		"belongs to node n1":      func(_ *fixture, r *Request) { r.Address = address(1) },
		"does not know this node": func(_ *fixture, r *Request) { r.Member = true },
		"the clocks differ":       func(f *fixture, r *Request) { r.Time = f.now.Add(-pki.MaxSkew - time.Second) },
		"cannot reach":            func(_ *fixture, r *Request) { r.Address = netip.MustParseAddr("127.0.0.1") },
		"invalid machine ID":      func(_ *fixture, r *Request) { r.MachineID = "x" },
		"the address fd00::1%a":   func(_ *fixture, r *Request) { r.Address = netip.MustParseAddr("fd00::1%a") },
		`machine ID "abc"`:        func(_ *fixture, r *Request) { r.MachineID = "abc" },
		`machine ID "xxx`:         func(_ *fixture, r *Request) { r.MachineID = strings.Repeat("x", 32) },
		"invalid name":            func(_ *fixture, r *Request) { r.Name = pki.ReplicaName },
		"invalid label":           func(_ *fixture, r *Request) { r.Labels = registry.Labels{"a": "<b>"} },
		"next key is invalid": func(_ *fixture, r *Request) {
			r.Next = get(Offer(get(pki.NewKey()), []byte("another connection")))
		},
	} {
		cases[reason] = func(f *fixture) {
			m := f.newMember()
			spoil(f, &m.request)
			f.refused(f.ask(m, f.token(forReplicas)), Denied, reason)
			f.check(get(f.Tickets(f.ctx))[0].Used == 0, "the token was spent")
		}
	}
	each(t, 3, cases)
}

func TestMembers(t *testing.T) {
	cases := map[string]func(*fixture){}
	for role, watchOnly := range map[string]bool{"replica": forReplicas, "watcher": forWatchers} {
		for name, run := range map[string]func(*fixture, *member){
			"removed": func(f *fixture, m *member) {
				get(f.Remove(f.ctx, "n2"))
				f.refused(f.ask(m, nil), Expelled, "was removed")
				f.refused(f.ask(m, f.token(forReplicas)), Expelled, "was removed")
				f.refused(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), Expelled, "was removed")
				until, revoked := f.state().trust.Revoked[m.id()]
				f.check(revoked && until.IsZero() == !watchOnly, "revoked %t, until %v", revoked, until)
				f.check(len(f.members.list) == 1, "members: %v", f.members.list)
			},
			"removed long ago": func(f *fixture, m *member) {
				get(f.Remove(f.ctx, "n2"))
				f.now = f.now.Add(2 * time.Hour)
				get(f.Remove(f.ctx, f.join(forWatchers).request.Name)) // which prunes the revocations
				f.refused(f.ask(m, nil), Expelled, "was removed")
			},
			"being removed": func(f *fixture, m *member) {
				get(registry.Change(f.ctx, f.Store, "n2", func(n *registry.Node) error { n.Leaving = true; return nil }))
				f.refused(f.ask(m, nil), Denied, "is being removed")
				f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), "no quorum")
			},
			"under another's name": func(f *fixture, m *member) {
				m.request.Name, m.request.Address = "n1", address(1)
				f.refused(f.ask(m, nil), Expelled, "another key")
				f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id()})), "no quorum")
			},
			"without a quorum": func(f *fixture, m *member) {
				who := holder{id: m.id(), key: &m.key.PublicKey}
				g := get(f.renewWithoutQuorum(f.ctx, m.request, who))
				f.check(!g.Current && (g.CA == "") == watchOnly, "current %t, CA %.30q", g.Current, g.CA)
				m.request.Address = address(9)
				f.fails(errOf(f.renewWithoutQuorum(f.ctx, m.request, who)), "no quorum")
			},
			"moves, and misses the response": func(f *fixture, m *member) {
				m.request.Address = address(9)
				f.must(f.ask(m.copy(), nil))
				f.must(f.ask(m, nil))
				f.check(m.grant.Node.Moves == 1 && m.grant.Node.Address == address(9), "%+v", m.grant.Node)
			},
			"moves to a replica's address": func(f *fixture, m *member) {
				m.request.Address = address(1)
				f.refused(f.ask(m, nil), Denied, "belongs to the replica n1")
			},
			"a clone elsewhere": func(f *fixture, m *member) {
				f.setLive(m, "the original's")
				m.request.Address = address(9)
				f.refused(f.ask(m, nil), InUse, "is running at")
			},
			"a clone at the same address": func(f *fixture, m *member) {
				f.setLive(m, "the original's")
				f.refused(f.ask(m, nil), Denied, "another boot ID")
			},
			"a copy from before a move": func(f *fixture, m *member) {
				old := m.copy()
				m.request.Address = address(9)
				f.must(f.ask(m, nil))
				f.refused(f.ask(old, nil), Expelled, "has taken over")
				m.request.Address = old.request.Address
				f.must(f.ask(m, nil))
				f.refused(f.ask(old, nil), Expelled, "has taken over")
			},
			"keeps its key unless it is asked": func(f *fixture, m *member) {
				id := m.id()
				f.must(f.ask(m.rekeying(), nil))
				f.check(m.id() == id, "it has another")
			},
			"offers no key that it has, and no damaged one": func(f *fixture, m *member) {
				m.request.Next = &NextKey{}
				f.refused(f.ask(m, nil), Denied, "next key is invalid")
				m.next = m.key
				f.refused(f.ask(m, nil), Denied, "next key is invalid")
			},
			"sends invalid labels": func(f *fixture, m *member) {
				m.request.Labels = registry.Labels{"a": "<b>"}
				f.refused(f.ask(m, nil), Denied, "invalid label")
			},
			"claims no labels later": func(f *fixture, m *member) {
				m.request.Labels = registry.Labels{"role": "db"}
				f.must(f.ask(m, nil))
				f.check(len(m.grant.Node.Labels) == 0, "labels: %v", m.grant.Node.Labels)
			},
		} {
			cases[role+"/"+name] = func(f *fixture) { run(f, f.join(watchOnly)) }
		}
	}
	cases["the only replica stays"] = func(f *fixture) {
		f.fails(errOf(f.Remove(f.ctx, "n1")), "only replica")
		f.fails(errOf(f.Demote(f.ctx, "n1")), "only replica")
		f.isReplica(f.first)
	}
	each(t, 3, cases)
}

func TestCredentials(t *testing.T) {
	status := func(f *fixture, want string) {
		f.t.Helper()
		all := get(f.Review(f.ctx))
		f.check(len(all) == 1 && all[0].Status == want, "got %+v, want %s", all, want)
	}
	each(t, 1, map[string]func(*fixture){
		"roles": func(f *fixture) {
			for _, role := range []layout.Role{layout.Operator, layout.Reader, layout.Application} {
				cert := pki.Certificates(get(f.Issue(f.ctx, "alice", role, time.Hour)).Cert)[0]
				f.check(len(cert.Subject.Organization) == 1 && pki.HasRole(cert, role) && len(cert.IPAddresses) == 0, "%s: %v", role, cert.Subject)
			}
			for _, role := range []layout.Role{layout.Node, layout.Replica, layout.Engine, ""} {
				f.fails(errOf(f.Issue(f.ctx, "alice", role, time.Hour)), "invalid role")
			}
			f.fails(errOf(f.Issue(f.ctx, pki.ReplicaName, layout.Reader, time.Hour)), "invalid name")
			f.fails(errOf(f.Issue(f.ctx, "alice", layout.Reader, MaxCredentialTTL+1)), "credentials last")
		},
		"states": func(f *fixture) {
			get(f.Issue(f.ctx, "alice", layout.Reader, time.Hour))
			status(f, "valid")
			get(f.Rotate(f.ctx, false))
			status(f, "previous-ca")
			get(f.Retire(f.ctx))
			status(f, "retired-ca")
			f.now = f.now.Add(2 * time.Hour)
			status(f, "expired")
		},
		"a revocation takes all of one name": func(f *fixture) {
			for _, name := range []string{"alice", "alice", "bob"} {
				get(f.Issue(f.ctx, name, layout.Reader, time.Hour))
			}
			f.check(get(f.Revoke(f.ctx, "alice")) == 2 && len(f.state().trust.Revoked) == 2, "revoked: %v", f.state().trust.Revoked)
			status(f, "valid")
			f.fails(errOf(f.Revoke(f.ctx, "alice")), "no credentials")
		},
	})
}
