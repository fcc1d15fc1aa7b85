package authority

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// offline returns an enrollment of the node n2 that needs no store. The node has the key "key",
// and a certificate with a role unless that is "".
func offline(role layout.Role) *enrollment {
	ca, key := get(pki.NewCA(nil)), get(pki.NewKey())
	e := &enrollment{
		Authority: Authority{Now: time.Now}, request: Request{Name: "n2", Member: true}, holder: holder{id: "key"}, c: &change{},
		s: &snapshot{trust: registry.Trust{Serial: 9, CAs: pki.Encode(ca.Cert), Revoked: map[string]time.Time{"revoked": {}}}},
	}
	if role != "" {
		subject := pki.Subject{Name: "n2", Role: role, ID: "key", Host: "n2", Address: address(2)}
		e.request.Certificate = get(ca.Issue(subject, &key.PublicKey, time.Now(), time.Hour))
	}
	return e
}

func result(e *enrollment, err error) string {
	if refusal, refused := errors.AsType[*Refusal](err); refused {
		return fmt.Sprintf("%s: %.24s", refusal.Kind, refusal.Reason)
	}
	return fmt.Sprintf("%s of serial %d, watch only %t, error %v", e.node.ID, e.node.KeySerial, e.node.WatchOnly, err)
}

func TestWhoIsReadmitted(t *testing.T) {
	const (
		removed    = "expelled: node n2 was removed from"
		anotherKey = "expelled: the cluster has another "
		admitted   = "key of serial 9, watch only false, error <nil>"
	)
	beforeRekey := registry.Node{ID: "earlier", KeySerial: 4}
	for name, test := range map[string]struct {
		role   layout.Role
		record registry.Node
		want   string
	}{
		"a replica without a record":   {layout.Replica, registry.Node{}, admitted},
		"a watcher without a record":   {layout.Node, registry.Node{}, "key of serial 9, watch only true, error <nil>"},
		"an operator's certificate":    {layout.Operator, registry.Node{}, removed},
		"an application's certificate": {layout.Application, registry.Node{}, removed},
		"no certificate":               {"", registry.Node{}, removed},
		"a key newer than the record":  {layout.Node, beforeRekey, admitted},
		"a newer key, no certificate":  {"", beforeRekey, anotherKey},
		"a key that was replaced":      {layout.Node, registry.Node{ID: "later", KeySerial: 4, FormerIDs: []string{"key"}}, anotherKey},
		"a record that is up to date":  {layout.Node, registry.Node{ID: "other", KeySerial: 5}, anotherKey},
		"a revoked node's record":      {layout.Node, registry.Node{ID: "revoked"}, "denied: the restored store still"},
		"revoked, and no certificate":  {"", registry.Node{ID: "revoked"}, anotherKey},
	} {
		e := offline(test.role)
		e.s.trust.Rekey = 5
		if got := result(e, e.readmit(test.record)); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestOnlyANodesOwnCertificateFromATrustedCACounts(t *testing.T) {
	ca, foreign, key := get(pki.NewCA(nil)), get(pki.NewCA(nil)), get(pki.NewKey())
	counts := func(issuer *pki.CA, change func(*pki.Subject)) bool {
		e, subject := offline(""), pki.Subject{Name: "n2", Role: layout.Node, ID: "key", Host: "n2", Address: address(2)}
		change(&subject)
		e.s.trust.CAs, e.request.Certificate = pki.Encode(ca.Cert), get(issuer.Issue(subject, &key.PublicKey, time.Now(), time.Hour))
		return e.certificate() != nil
	}
	require.True(t, counts(ca, func(*pki.Subject) {}))
	require.False(t, counts(foreign, func(*pki.Subject) {}))
	require.False(t, counts(ca, func(s *pki.Subject) { s.Host = "n3" }))
	require.False(t, counts(ca, func(s *pki.Subject) { s.ID = "another key" }))
	require.False(t, counts(ca, func(s *pki.Subject) { s.Address = netip.Addr{} }))
}

func TestAStoreThatIsDownAdmitsNobodyAndRefusesNobody(t *testing.T) {
	store, e := kvtest.New(), offline(layout.Node)
	store.Down = true
	e.Store, e.request.Token = store.Client(), "a token"
	require.ErrorIs(t, e.checkToken(t.Context()), kvtest.ErrDown)
	require.ErrorIs(t, e.admit(t.Context()), kvtest.ErrDown)
}

func TestWhatATokenGivesANewNode(t *testing.T) {
	admit := func(ticket Ticket) (*enrollment, error) {
		e := offline("")
		ticket.Uses, ticket.Expires = 1, time.Now().Add(time.Hour)
		e.ticket, e.request.Rename, e.request.MachineID = &ticket, true, "0123456789abcdef"
		e.s.settings = registry.Settings{MaxReplicas: 1, Reserved: map[string]registry.Reservation{"n1": registry.Lost}}
		return e, e.admitNew()
	}
	e, err := admit(Ticket{WatchOnly: true, Labels: registry.Labels{"zone": "a"}})
	require.NoError(t, err)
	require.Equal(t, "n2", e.node.Name, "it is free")
	require.Equal(t, registry.Labels{"zone": "a"}, e.node.Granted)
	require.Contains(t, e.s.settings.Reserved, "n1", "a watcher does not replace a lost replica")

	e, err = admit(Ticket{Labels: registry.Labels{"no label": "a"}})
	require.Regexp(t, "^denied: ", result(e, err))
}

func TestWhoseKeyCounts(t *testing.T) {
	const lockedOut = "denied: node n2 missed 'ca rotat"
	ticket := func(watchOnly bool) *Ticket {
		return &Ticket{Uses: 1, Expires: time.Now().Add(time.Hour), WatchOnly: watchOnly}
	}
	for name, test := range map[string]struct {
		serial int64 // of its key; the lockout is 3, and the request to rekey 5
		role   layout.Role
		offers bool
		ticket *Ticket
		want   string
	}{
		"current":                      {serial: 5, offers: true, want: "key of serial 5, watch only false, error <nil>"},
		"due":                          {serial: 4, offers: true, want: "next of serial 9, watch only false, error <nil>"},
		"due, without an offer":        {serial: 4, want: "key of serial 4, watch only false, error <nil>"},
		"locked out":                   {serial: 2, offers: true, want: lockedOut},
		"a token without an offer":     {serial: 2, ticket: ticket(forReplicas), want: lockedOut},
		"a token":                      {serial: 2, offers: true, ticket: ticket(forReplicas), want: "next of serial 9, watch only false, error <nil>"},
		"a watcher's token":            {serial: 2, offers: true, ticket: ticket(forWatchers), want: "next of serial 9, watch only true, error <nil>"},
		"a certificate of the next CA": {serial: 2, role: layout.Node, want: "key of serial 3, watch only false, error <nil>"},
	} {
		e := offline(test.role)
		e.s.trust.Lockout, e.s.trust.Rekey = 3, 5
		e.node, e.ticket = registry.Node{Name: "n2", ID: "key", KeySerial: test.serial}, test.ticket
		if test.offers {
			e.holder.nextID, e.holder.next = "next", &get(pki.NewKey()).PublicKey
		}
		if got := result(e, e.checkKey(t.Context())); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestWhoHasASeat(t *testing.T) {
	for name, test := range map[string]struct {
		node       registry.Node
		free, full bool
	}{
		"a watcher":             {registry.Node{Name: "n3"}, true, false},
		"one with a seat":       {registry.Node{Name: "n2"}, true, true},
		"one that only watches": {registry.Node{Name: "n2", WatchOnly: true}, false, false},
		"a replica":             {registry.Node{Name: "n2", Replica: true}, false, false},
	} {
		for seats, want := range map[int]bool{2: test.free, 1: test.full} {
			s := registry.Settings{MaxReplicas: seats, Reserved: map[string]registry.Reservation{"n2": registry.Promoted}}
			if got := s.HasSeatFor(test.node); got != want {
				t.Errorf("%s, %d seats: got %t", name, seats, got)
			}
		}
	}
}

func (f *fixture) editTrust(edit func(*registry.Trust)) {
	get(f.update(f.ctx, func(s *snapshot, c *change) error {
		edit(&s.trust)
		c.putTrust(s)
		return nil
	}))
}

// A restored store may have the records from before a decision, and only its trust know better.
func TestTheTrustOverridesTheRecords(t *testing.T) {
	revoke := func(f *fixture, id string) {
		f.editTrust(func(t *registry.Trust) { t.Revoked = map[string]time.Time{id: {}} })
	}
	withoutQuorum := func(f *fixture, m *member) error {
		return errOf(f.renewWithoutQuorum(f.ctx, m.request, holder{id: m.id(), key: &m.key.PublicKey}))
	}
	each(t, 2, map[string]func(*fixture){
		"a revoked token": func(f *fixture) {
			t := f.token(forReplicas)
			revoke(f, t.ID())
			f.refused(f.ask(f.newMember(), t), Denied, "was revoked")
		},
		"and the reverse, as 0.2.0 revokes": func(f *fixture) {
			t := f.token(forReplicas)
			f.must(f.RevokeToken(f.ctx, t.ID()))
			revoke(f, "another")
			f.refused(f.ask(f.newMember(), t), Denied, "was revoked")
		},
		"a revoked next key": func(f *fixture) {
			m := f.join(forWatchers).rekeying()
			revoke(f, get(pki.KeyID(&m.next.PublicKey)))
			f.refused(f.ask(m, nil), Expelled, "was removed")
		},
		"a demotion": func(f *fixture) {
			m := f.join(forReplicas)
			f.editTrust(func(t *registry.Trust) {
				t.Seats = map[string]registry.SeatChange{m.grant.Node.SeatKey(): {Serial: 1, Demoted: true}}
			})
			f.fails(withoutQuorum(f, m), "no quorum")
			f.refused(f.ask(m, nil), Denied, "was demoted")
		},
		"a replica's own": func(f *fixture) {
			own := f.testimony()
			f.Own = func() (Testimony, error) { return own, nil }
			f.must(withoutQuorum(f, f.first))
			own.Trust.Serial++
			f.fails(withoutQuorum(f, f.first), "no quorum")
		},
		"a lost replica's successor revokes it": func(f *fixture) {
			lost := f.join(forWatchers)
			get(f.update(f.ctx, func(s *snapshot, c *change) error {
				s.settings.Reserved = map[string]registry.Reservation{"n2": registry.Lost}
				c.add(registry.SettingsKey.Put(s.settings))
				return nil
			}))
			f.nodes--
			f.join(forReplicas)
			s := f.state()
			f.check(s.revokes(lost.id()), "its key still counts")
		},
		"a renewal writes nothing": func(f *fixture) {
			before := f.state()
			f.check(before.trust.Seal != nil, "the first one has not sealed the trust")
			f.must(f.ask(f.first, nil))
			f.check(f.state().revision == before.revision, "it has")
		},
	})
}

func TestWhatATokenDoesToALockedOutNode(t *testing.T) {
	unlock := func(replica, watchOnly bool) (*enrollment, error) {
		e := offline("")
		e.node, e.holder.next = registry.Node{Name: "n2", Replica: replica}, &get(pki.NewKey()).PublicKey
		e.ticket = &Ticket{Uses: 1, Expires: time.Now().Add(time.Hour), WatchOnly: watchOnly}
		e.s.settings.Reserved = map[string]registry.Reservation{"n2": registry.Lost}
		return e, e.unlock()
	}
	require.Regexp(t, "^denied: node n2 has a replica", result(unlock(true, forWatchers)))

	e, err := unlock(true, forReplicas)
	require.NoError(t, err)
	require.Equal(t, 1, e.ticket.Used)

	e, err = unlock(false, forWatchers)
	require.NoError(t, err)
	require.Empty(t, e.s.settings.Reserved, "a watcher keeps no replica's seat")
	require.True(t, e.settingsChanged)
}

func TestWhatARevocationNames(t *testing.T) {
	each(t, 1, map[string]func(*fixture){"one ID, or nothing": func(f *fixture) {
		get(f.Issue(f.ctx, "alice", layout.Operator, time.Hour))
		get(f.Issue(f.ctx, "alice", layout.Operator, time.Hour))
		all := get(f.Credentials(f.ctx))
		require.Equal(f.t, 1, get(f.Revoke(f.ctx, all[0].ID)))
		require.Equal(f.t, all[1:], get(f.Credentials(f.ctx)))
		require.Contains(f.t, f.state().trust.Revoked, all[0].ID)

		before := get(f.Store.Get(f.ctx, layout.Root)).Header.Revision
		require.ErrorContains(f.t, errOf(f.Revoke(f.ctx, "bob")), "no credentials have")
		require.Equal(f.t, before, get(f.Store.Get(f.ctx, layout.Root)).Header.Revision)
	}})
}
