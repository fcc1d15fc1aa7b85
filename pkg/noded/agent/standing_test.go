package agent

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

func host(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, n}) }

// settled returns a node that agrees with the store, and the CA that has sealed their trust.
func settled(t *testing.T, replica bool) (standing, *pki.CA) {
	ca, err := pki.NewCA(nil)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := trust.Seal(registry.Trust{Serial: 5, CAs: pki.Encode(ca.Cert), Revoked: map[string]time.Time{"thief": {}}}, ca)
	if err != nil {
		t.Fatal(err)
	}
	s := local.State{Node: registry.Node{Name: "c", ID: "key", Address: host(3), Replica: replica}, Trust: sealed}
	s.MaxReplicas, s.Replicas = 2, map[string]netip.Addr{"a": host(1), "b": host(2)}
	if replica {
		s.MaxReplicas, s.Replicas["c"] = 3, host(3)
	}
	return standing{state: s, seen: &stored{s.Node, s.Settings, s.Trust}, connected: true, address: host(3), now: time.Now()}, ca
}

func TestWhatANodeAdoptsAndWhenItAsks(t *testing.T) {
	successor := func(ca *pki.CA) string {
		next, err := pki.NewCA(ca)
		if err != nil {
			t.Fatal(err)
		}
		return pki.Encode(next.Cert)
	}
	const adopted, kept = true, false
	for name, test := range map[string]struct {
		change           func(*standing, *pki.CA)
		adopts           bool
		watcher, replica need // afterwards
	}{
		"nothing":          {func(*standing, *pki.CA) {}, adopted, needsNothing, needsNothing},
		"no session":       {func(s *standing, _ *pki.CA) { s.connected = false }, adopted, needsSession, needsSession},
		"its kvd is down":  {func(s *standing, _ *pki.CA) { s.detoured = s.state.Node.Replica }, adopted, needsNothing, needsMember},
		"a move":           {func(s *standing, _ *pki.CA) { s.address = host(9) }, adopted, needsAddress, needsAddress},
		"a second address": {func(s *standing, _ *pki.CA) { s.second = netip.MustParseAddr("2001:db8::3") }, adopted, needsSecond, needsSecond},
		"old age":          {func(s *standing, _ *pki.CA) { s.expiring = true }, adopted, needsCertificate, needsCertificate},
		"a label":          {func(s *standing, _ *pki.CA) { s.seen.node.Labels = registry.Labels{"a": "b"} }, adopted, needsNothing, needsNothing},
		"a free seat":      {func(s *standing, _ *pki.CA) { s.seen.settings.MaxReplicas++ }, adopted, needsReplica, needsNothing},
		"a leak":           {func(s *standing, _ *pki.CA) { s.seen.trust.Serial, s.seen.trust.Rekey = 6, 6 }, adopted, needsKey, needsKey},
		"no seal":          {func(s *standing, _ *pki.CA) { s.seen.trust.Serial, s.seen.trust.Seal = 6, nil }, adopted, needsNothing, needsSeal},
		"the store lacks the lockout": {func(s *standing, _ *pki.CA) {
			s.state.Node.KeySerial, s.state.Trust.Rekey, s.state.Trust.Lockout = 4, 4, 4
			s.seen.node = s.state.Node
			s.seen.trust.Serial, s.seen.trust.Seal = 6, nil
		}, kept, needsTrust, needsTrust},
		"a seat, but not for it": {func(s *standing, _ *pki.CA) {
			s.seen.settings.MaxReplicas++
			s.seen.node.WatchOnly = true
		}, adopted, needsNothing, needsNothing},
		"a seat for another": {func(s *standing, _ *pki.CA) {
			s.seen.settings.MaxReplicas++
			s.seen.settings.Reserved = map[string]registry.Reservation{"d": registry.Lost}
		}, adopted, needsNothing, needsNothing},
		"a revocation": {func(s *standing, _ *pki.CA) {
			s.seen.trust.Serial, s.seen.trust.Revoked = 6, map[string]time.Time{"thief": {}, "other": {}}
		}, adopted, needsNothing, needsNothing},

		"no record":       {func(s *standing, _ *pki.CA) { s.seen.node = registry.Node{} }, kept, needsRecord, needsRecord},
		"another key":     {func(s *standing, _ *pki.CA) { s.seen.node.ID = "other" }, kept, needsRecord, needsRecord},
		"another address": {func(s *standing, _ *pki.CA) { s.seen.node.Address = host(9) }, kept, needsRecord, needsRecord},
		"more moves":      {func(s *standing, _ *pki.CA) { s.seen.node.Moves++ }, kept, needsRecord, needsRecord},
		"another part":    {func(s *standing, _ *pki.CA) { s.seen.node.Replica = !s.seen.node.Replica }, kept, needsRecord, needsRecord},
		"a rotation":      {func(s *standing, ca *pki.CA) { s.seen.trust.Serial, s.seen.trust.CAs = 6, successor(ca) }, kept, needsTrust, needsTrust},
		"an older serial": {func(s *standing, _ *pki.CA) { s.seen.trust.Serial = 4 }, kept, needsTrust, needsTrust},
		"a forgotten revocation under a newer serial": {func(s *standing, _ *pki.CA) {
			s.seen.trust.Serial, s.seen.trust.Revoked = 6, nil
		}, kept, needsTrust, needsTrust},
		"a retired CA beside the signer": {func(s *standing, ca *pki.CA) {
			retired := successor(ca)
			s.state.Trust.Retired = trust.Trusted(registry.Trust{CAs: retired})
			s.seen.trust.CAs += retired
		}, kept, needsTrust, needsTrust},
	} {
		for replica, want := range map[bool]need{false: test.watcher, true: test.replica} {
			s, ca := settled(t, replica)
			test.change(&s, ca)
			wantState := s.state
			if test.adopts {
				wantState.Node, wantState.Settings, wantState.Trust = s.seen.node, s.seen.settings, s.seen.trust
			}
			s.state = adopt(s.state, *s.seen, s.now)
			if !reflect.DeepEqual(s.state, wantState) {
				t.Errorf("%s, replica %t: adopted is not %t", name, replica, test.adopts)
			}
			if got := s.need(); got != want {
				t.Errorf("%s, replica %t: it asks because %q, want %q", name, replica, got, want)
			}
		}
	}
}

func TestWhatANodeNeedsBeforeTheStoreHasResponded(t *testing.T) {
	s, _ := settled(t, false)
	s.seen = nil
	if got := s.need(); got != needsNothing {
		t.Errorf("it asks because %q", got)
	}
}

func TestWhomANodeAsks(t *testing.T) {
	for name, test := range map[string]struct {
		replica, retry bool
		change         func(*standing)
		callers        []netip.Addr
		want           string
	}{
		"a watcher":                      {want: "10.0.0.2 10.0.0.1"},
		"a called watcher":               {callers: []netip.Addr{host(9), host(1)}, want: "10.0.0.9 10.0.0.1 10.0.0.2"},
		"a replica":                      {replica: true, want: "127.0.0.1 10.0.0.2 10.0.0.1"},
		"a replica's retry":              {replica: true, retry: true, want: "10.0.0.2 10.0.0.1 127.0.0.1"},
		"a possible clone":               {replica: true, change: func(s *standing) { s.address = host(9) }, want: "10.0.0.2 10.0.0.1 127.0.0.1"},
		"its kvd is down":                {replica: true, change: func(s *standing) { s.detoured = true }, want: "10.0.0.2 10.0.0.1"},
		"cut off":                        {replica: true, change: func(s *standing) { s.connected = false }, want: "10.0.0.2 10.0.0.1"},
		"before the store has responded": {replica: true, change: func(s *standing) { s.connected, s.seen = false, nil }, want: "10.0.0.2 10.0.0.1"},
		"cut off by a rotation": {
			replica: true, change: func(s *standing) { s.connected, s.seen.trust.Serial = false, 6 }, want: "127.0.0.1 10.0.0.2 10.0.0.1",
		},
	} {
		s, _ := settled(t, test.replica)
		if test.change != nil {
			test.change(&s)
		}
		if got := strings.Join(s.peers(test.callers, !test.retry, slices.Reverse), " "); got != test.want {
			t.Errorf("%s asks %s, want %s", name, got, test.want)
		}
	}
}

func TestWhichRefusalsExpel(t *testing.T) {
	const ttl = 6 * time.Second
	for _, test := range []struct {
		refusal *authority.Refusal
		lasting time.Duration
		want    bool
	}{
		{nil, time.Hour, false},
		{&authority.Refusal{Kind: authority.Denied}, time.Hour, false},
		{&authority.Refusal{Kind: authority.InUse}, 3 * ttl, false},
		{&authority.Refusal{Kind: authority.InUse}, 3*ttl + 1, true},
		{&authority.Refusal{Kind: authority.Expelled}, 0, true},
	} {
		if got := expels(test.refusal, test.lasting, ttl); got != test.want {
			t.Errorf("%#v after %v: got %t", test.refusal, test.lasting, got)
		}
	}
}

func TestCallersAreBounded(t *testing.T) {
	var callers []netip.Addr
	for _, caller := range []netip.Addr{host(1), host(2), host(3), host(2), netip.IPv6Loopback(), host(4)} {
		callers = withCaller(callers, caller)
	}
	if want := []netip.Addr{host(4), host(3), host(2)}; !slices.Equal(callers, want) {
		t.Errorf("got %v, want %v", callers, want)
	}
}
