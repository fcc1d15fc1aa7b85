package trust

import (
	"crypto/ecdsa"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A lineage is three CAs of one cluster, each the successor of the one before, and another cluster's.
type lineage struct {
	t                              *testing.T
	first, second, third, stranger *pki.CA
}

func newLineage(t *testing.T) lineage {
	next := func(predecessor *pki.CA) *pki.CA {
		ca, err := pki.NewCA(predecessor)
		if err != nil {
			t.Fatal(err)
		}
		return ca
	}
	l := lineage{t: t, first: next(nil), stranger: next(nil)}
	l.second = next(l.first)
	l.third = next(l.second)
	return l
}

// trusting returns base with the CAs, sealed by the first of them.
func (l lineage) trusting(base registry.Trust, cas ...*pki.CA) registry.Trust {
	for _, ca := range cas {
		base.CAs += pki.Encode(ca.Cert)
	}
	sealed, err := Seal(base, cas[0])
	if err != nil {
		l.t.Fatal(err)
	}
	return sealed
}

func (l lineage) only(cas ...*pki.CA) registry.Trust { return l.trusting(registry.Trust{}, cas...) }

func unsealed(t registry.Trust) registry.Trust {
	t.Seal = nil
	return t
}

func TestSealRetiresUntrustedPredecessors(t *testing.T) {
	l := newLineage(t)
	if got, want := l.only(l.third, l.second).Retired, []string{Name(l.first.Cert)}; !slices.Equal(got, want) {
		t.Errorf("retired %q, want %q", got, want)
	}
	if got := Signer(l.only(l.third, l.second)); got != Name(l.third.Cert) {
		t.Errorf("%s signs", got)
	}
	if got := Signer(registry.Trust{}); got != "" {
		t.Errorf("%s signs without a CA", got)
	}
}

func TestWhoseSealCounts(t *testing.T) {
	l := newLineage(t)
	edited := func(t registry.Trust, edit func(*registry.Trust)) registry.Trust {
		edit(&t)
		return t
	}
	withChainOf := func(ca *pki.CA) func(*registry.Trust) {
		return func(t *registry.Trust) { t.Seal.Chain = pki.Encode(ca.Cross()...) }
	}
	for name, test := range map[string]struct {
		judge, claim registry.Trust
		want         bool
	}{
		"the same CA":                 {l.only(l.first), l.only(l.first), true},
		"a CA that is still trusted":  {l.only(l.second, l.first), l.only(l.first), true},
		"its successor":               {l.only(l.first), l.only(l.second), true},
		"its successor's successor":   {l.only(l.first), l.only(l.third), true},
		"a retired CA":                {l.only(l.second), l.only(l.first), false},
		"a retired CA with a chain":   {l.only(l.third), l.only(l.second), false},
		"another cluster":             {l.only(l.first), l.only(l.stranger), false},
		"another that lists ours":     {l.only(l.first), l.only(l.stranger, l.first), false},
		"another with our chain":      {l.only(l.first), edited(l.only(l.stranger), withChainOf(l.second)), false},
		"no seal":                     {l.only(l.first), unsealed(l.only(l.first)), false},
		"no CA":                       {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.CAs = "" }), false},
		"another serial":              {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Serial++ }), false},
		"another revocation":          {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Revoked = map[string]time.Time{"a": {}} }), false},
		"another retired CA":          {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Retired = []string{"a"} }), false},
		"another request to rekey":    {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Rekey++ }), false},
		"another lockout":             {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Lockout++ }), false},
		"another change of the seats": {l.only(l.first), edited(l.only(l.first), func(t *registry.Trust) { t.Seats = seat(1) }), false},
	} {
		if got := Vouches(test.judge, test.claim); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// A node's certificate for a key of its choice makes no CA of that key.
func TestALeafVouchesForNothing(t *testing.T) {
	l := newLineage(t)
	leaf, err := l.first.Issue(pki.Subject{Name: "n1", Role: layout.Node, Host: "n1", Address: netip.MustParseAddr("10.0.0.1")}, l.stranger.Cert.PublicKey.(*ecdsa.PublicKey), time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	claim := l.only(l.stranger)
	claim.Seal.Chain = leaf
	if Vouches(l.only(l.first), claim) {
		t.Error("it counts")
	}
}

func TestWhichClustersAreForeign(t *testing.T) {
	l := newLineage(t)
	for name, test := range map[string]struct {
		other registry.Trust
		want  bool
	}{
		"the same":               {l.only(l.first), false},
		"after two rotations":    {l.only(l.third), false},
		"another":                {l.only(l.stranger), true},
		"another without a seal": {unsealed(l.only(l.stranger)), false},
	} {
		own := l.only(l.first)
		if Foreign(own, test.other) != test.want || Foreign(test.other, own) != test.want {
			t.Errorf("%s: foreign is not %t both ways", name, test.want)
		}
	}
}

func seat(serial int64) map[string]registry.SeatChange {
	return map[string]registry.SeatChange{"n2@1": {Serial: serial}}
}

func TestWhatAStoreMustNotForget(t *testing.T) {
	l, now := newLineage(t), time.Unix(1e9, 0)
	type fields = registry.Trust
	with := func(f fields) registry.Trust { return l.trusting(f, l.first) }
	revoking := func(until time.Time) registry.Trust { return with(fields{Revoked: map[string]time.Time{"a": until}}) }
	plain, forEver, running, ended := with(fields{}), revoking(time.Time{}), revoking(now.Add(time.Hour)), revoking(now.Add(-time.Hour))
	for name, test := range map[string]struct {
		stored, known  registry.Trust
		lacks, forgets bool
	}{
		"nothing":                         {plain, plain, false, false},
		"a newer serial":                  {with(fields{Serial: 1}), plain, false, false},
		"an older serial":                 {plain, with(fields{Serial: 1}), true, true},
		"a rotation that the node missed": {l.only(l.second, l.first), plain, false, false},
		"a rotation":                      {plain, l.only(l.second, l.first), true, true},
		"a retired signer":                {plain, l.only(l.second), true, true},
		"a retired CA beside the signer":  {l.only(l.second, l.first), l.only(l.second), true, true},
		"a request to rekey":              {plain, with(fields{Rekey: 1}), true, false},
		"a lockout":                       {plain, with(fields{Lockout: 1}), true, false},
		"a seat change":                   {with(fields{Seats: seat(1)}), with(fields{Seats: seat(2)}), true, true},
		"a seat change that it has":       {with(fields{Seats: seat(1)}), with(fields{Seats: seat(1)}), false, false},
		"a revocation that it has":        {forEver, forEver, false, false},
		"a revocation for ever":           {plain, forEver, true, true},
		"a running revocation":            {plain, running, true, true},
		"an ended revocation":             {plain, ended, true, true},
		"a store without a seal":          {unsealed(plain), ended, true, true},
		"a revocation without a seal":     {plain, unsealed(forEver), true, false},
	} {
		lacks, forgets := Lacks(test.stored, test.known, now), Forgets(test.stored, test.known, now)
		if lacks != test.lacks || forgets != test.forgets {
			t.Errorf("%s: lacks %t, forgets %t", name, lacks, forgets)
		}
	}
	if !Superseded(plain, l.only(l.second)) {
		t.Error("a retired signer is not superseded")
	}
}

func TestTheLaterDecisionWins(t *testing.T) {
	now := time.Unix(1e9, 0)
	var never time.Time
	for _, ends := range [][2]time.Time{{now, now.Add(time.Hour)}, {now, never}} {
		shorter, longer := map[string]time.Time{"a": ends[0]}, map[string]time.Time{"a": ends[1]}
		if !maps.Equal(Revocations(now, shorter, longer), longer) || !maps.Equal(Revocations(now, longer, shorter), longer) {
			t.Errorf("%v cuts %v short", ends[0], ends[1])
		}
	}
	if !maps.Equal(SeatChanges(seat(1), seat(2)), seat(2)) || !maps.Equal(SeatChanges(seat(2), seat(1)), seat(2)) {
		t.Error("an earlier seat change wins")
	}
}
