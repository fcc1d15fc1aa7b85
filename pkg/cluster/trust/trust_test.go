package trust

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestHowManyRevocationsStay(t *testing.T) {
	first := time.Unix(1e9, 0)
	known := registry.Trust{Revoked: map[string]time.Time{"replica": {}}}
	for i := range keptRevocations + 2 {
		known.Revoked[fmt.Sprint(i)] = first.Add(time.Duration(i) * time.Second)
	}
	if got := len(Revocations(first, known.Revoked, nil)); got != len(known.Revoked) {
		t.Errorf("%d of %d are left, although none has ended", got, len(known.Revoked))
	}
	later := first.AddDate(1, 0, 0)
	stored := registry.Trust{Revoked: Revocations(later, nil, known.Revoked)}
	for id, want := range map[string]bool{"replica": true, "0": false, "1": false, "2": true} {
		if _, got := stored.Revoked[id]; got != want {
			t.Errorf("%s: kept %t", id, got)
		}
	}
	if Lacks(stored, known, later) {
		t.Error("a node insists on revocations that the store drops")
	}
	if !Lacks(stored, known, first) {
		t.Error("a node gives up revocations that have not ended by its clock")
	}
}

func TestOnlyASealedTrustMustKeepItsHistory(t *testing.T) {
	ca, err := pki.NewCA(nil)
	if err != nil {
		t.Fatal(err)
	}
	seal := func(plain registry.Trust) registry.Trust {
		plain.CAs = pki.Encode(ca.Cert)
		result, err := Seal(plain, ca)
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	now := time.Now()
	for name, known := range map[string]registry.Trust{
		"an ended revocation": {Revoked: map[string]time.Time{"watcher": now.Add(-time.Hour)}},
		"a demotion":          {Seats: map[string]registry.SeatChange{"n2@1": {Serial: 1, Demoted: true}}},
	} {
		stored := seal(registry.Trust{Serial: 2})
		if !Forgets(stored, seal(known), now) {
			t.Errorf("a node gives up %s", name)
		}
	}
}

func TestUnionHasEachNameOnce(t *testing.T) {
	if got := Union([]string{"a", "c"}, []string{"a", "b"}); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("got %q", got)
	}
}
