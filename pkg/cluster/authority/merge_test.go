package authority

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// history returns the states of a cluster that revokes, rotates and retires at random.
func history(random *rand.Rand, length int) []Testimony {
	s := snapshot{ca: get(pki.NewCA(nil))}
	s.trust.CAs = pki.Encode(s.ca.Cert)
	var states []Testimony
	for i := range length {
		s.trust.Serial++
		states = append(states, Testimony{Trust: get(trust.Seal(s.trust, s.ca)), CA: s.ca})
		switch random.IntN(3) {
		case 0:
			s.trust.Revoked = trust.Revocations(time.Time{}, s.trust.Revoked, map[string]time.Time{fmt.Sprint(i): {}})
		case 1:
			s.ca = get(pki.NewCA(s.ca))
			s.trust.CAs = pki.Encode(s.ca.Cert) + s.trust.CAs
		case 2:
			s.retire()
		}
	}
	return states
}

// Whichever state is restored, and in whichever order watchers and replicas speak, the store ends
// up knowing all that they know, and each of them will follow it.
func TestSurvivorsAgreeInAnyOrder(t *testing.T) {
	now := time.Unix(1e9, 0)
	first := need.Seed(t)
	for seed := first; seed < first+30; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		states := history(random, 8)
		stored, last := states[random.IntN(len(states))], states[len(states)-1].Trust
		for _, i := range random.Perm(len(states)) {
			known := states[i]
			watcher := random.IntN(2) == 0
			if watcher {
				known.CA = nil
			}
			if watcher && !trust.Vouches(stored.Trust, known.Trust) {
				continue
			}
			var err error
			stored, _, err = Merge(stored, known, now)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		for i, known := range states {
			if trust.Forgets(stored.Trust, known.Trust, now) {
				t.Errorf("seed %d: a node in state %d does not follow the store", seed, i)
			}
		}
		revived := slices.ContainsFunc(trust.Trusted(stored.Trust), func(name string) bool { return slices.Contains(last.Retired, name) })
		if revived || !maps.Equal(stored.Trust.Revoked, last.Revoked) || trust.Signer(stored.Trust) != trust.Name(stored.CA.Cert) {
			t.Errorf("seed %d: the store trusts %v and revokes %v; the cluster had retired %v and revoked %v",
				seed, trust.Trusted(stored.Trust), stored.Trust.Revoked, last.Retired, last.Revoked)
		}
	}
}

func TestMergeTakesNoForeignOrRetiredSigner(t *testing.T) {
	first, stranger := get(pki.NewCA(nil)), get(pki.NewCA(nil))
	second := get(pki.NewCA(first))
	unsealed := func(ca *pki.CA, retired ...string) Testimony { // as an earlier release writes it
		return Testimony{Trust: registry.Trust{CAs: pki.Encode(ca.Cert), Retired: retired}, CA: ca}
	}
	if _, _, err := Merge(unsealed(first), unsealed(stranger), time.Now()); err == nil {
		t.Error("another cluster's CA is merged")
	}
	merged, _, err := Merge(unsealed(first, trust.Name(second.Cert)), unsealed(second), time.Now())
	if err != nil || merged.CA == first || merged.CA == second {
		t.Errorf("a retired CA signs: %v", err)
	}
}

// Anybody can send a trust to the join port.
func FuzzReminder(f *testing.F) {
	judge := history(rand.New(rand.NewPCG(1, 0)), 1)[0].Trust
	for _, other := range history(rand.New(rand.NewPCG(2, 0)), 4) {
		f.Add(get(json.Marshal(other.Trust)))
	}
	f.Add([]byte(`{"cas":"","seal":{}}`))
	f.Add(get(json.Marshal(registry.Trust{CAs: judge.CAs, Seal: &registry.Seal{Signature: []byte{0}, Chain: judge.CAs}})))
	f.Fuzz(func(t *testing.T, data []byte) {
		var claim registry.Trust
		if json.Unmarshal(data, &claim) == nil && trust.Vouches(judge, claim) {
			t.Errorf("believed %s", data)
		}
	})
}
