// Package trust compares and combines what a store and a node know about CAs and revocations. A
// restored store knows less than the nodes that survived; they refuse to follow it back, and
// tell it the rest (docs/adr/0045-restoring-a-cluster.md). It does no I/O and has no clock.
package trust

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// Name is how Trust.Retired refers to a CA. It follows from the CA's key.
func Name(ca *x509.Certificate) string { return ca.Subject.CommonName }

// Trusted returns the names of the CAs; the first one signs.
func Trusted(t registry.Trust) []string {
	return lists.Map(pki.Certificates(t.CAs), Name)
}

// Signer returns the name of the CA that signs, or "".
func Signer(t registry.Trust) string {
	names := Trusted(t)
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// Seal signs t with its signer. It adds the signer's untrusted predecessors to Retired, which a stored trust may lack.
func Seal(t registry.Trust, signer *pki.CA) (registry.Trust, error) {
	trusted := Trusted(t)
	var predecessors []string
	for _, cross := range signer.Cross() {
		if !slices.Contains(trusted, cross.Issuer.CommonName) {
			predecessors = append(predecessors, cross.Issuer.CommonName)
		}
	}
	t.Retired = Union(t.Retired, predecessors)
	signature, err := signer.Sign(pki.TrustPurpose, sealed(t))
	t.Seal = &registry.Seal{Signature: signature, Chain: pki.Encode(signer.Cross()...)}
	return t, err
}

// sealed returns what a seal signs. It lists the fields, so that a later release can add some.
func sealed(t registry.Trust) []byte {
	data, _ := json.Marshal(registry.Trust{ // strings, numbers and times that were JSON before
		Serial: t.Serial, CAs: t.CAs, Revoked: t.Revoked, Retired: t.Retired, Rekey: t.Rekey, Lockout: t.Lockout, Seats: t.Seats,
	})
	return data
}

// Vouches reports whether t was sealed by a CA that judge trusts, or by a successor of one.
func Vouches(judge, t registry.Trust) bool {
	cas := pki.Certificates(t.CAs)
	if t.Seal == nil || len(cas) == 0 {
		return false
	}
	key, ok := cas[0].PublicKey.(*ecdsa.PublicKey)
	if !ok || !pki.TrustPurpose.Verify(key, sealed(t), t.Seal.Signature) {
		return false
	}
	roots := pki.Certificates(judge.CAs)
	if slices.ContainsFunc(roots, cas[0].Equal) {
		return true
	}
	chain := pki.Certificates(t.Seal.Chain)
	if len(chain) == 0 || !chain[0].IsCA || !key.Equal(chain[0].PublicKey) {
		return false
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: pki.Pool(roots), Intermediates: pki.Pool(chain[1:]), CurrentTime: chain[0].NotBefore,
	})
	return err == nil
}

// Foreign reports whether two trusts are those of different clusters. Without seals it cannot tell.
func Foreign(a, b registry.Trust) bool {
	if a.Seal == nil || b.Seal == nil {
		return false
	}
	return !overlap(Union(Trusted(a), a.Retired), Union(Trusted(b), b.Retired))
}

// Superseded reports whether stored signs with a CA that known has replaced.
func Superseded(stored, known registry.Trust) bool {
	signer := Signer(stored)
	earlier := slices.Index(Trusted(known), signer) > 0
	return earlier || slices.Contains(known.Retired, signer)
}

// Lacks reports whether known has something that stored has not.
func Lacks(stored, known registry.Trust, now time.Time) bool {
	missesRekey := stored.Rekey < known.Rekey || stored.Lockout < known.Lockout
	return goesBack(stored, known) || missesRekey || missesRevocation(stored, known, now) || missesHistory(stored, known)
}

// Forgets reports whether a node that has known must not replace it with stored. That is less
// often than Lacks, so that no node waits for a store that cannot be told.
func Forgets(stored, known registry.Trust, now time.Time) bool {
	if goesBack(stored, known) {
		return true
	}
	misses := missesHistory(stored, known) || missesRevocation(stored, known, now)
	return misses && Vouches(stored, known)
}

func goesBack(stored, known registry.Trust) bool {
	revivesCA := overlap(Trusted(stored), known.Retired)
	return stored.Serial < known.Serial || revivesCA || Superseded(stored, known)
}

func missesRevocation(stored, known registry.Trust, now time.Time) bool {
	for id, until := range known.Revoked {
		_, has := stored.Revoked[id]
		matters := until.IsZero() || now.Before(until)
		if matters && !has {
			return true
		}
	}
	return false
}

// missesHistory looks at seat changes, and at revocations, also those that have ended.
// It needs no clock, so a node and a replica always agree.
func missesHistory(stored, known registry.Trust) bool {
	oldest := oldestKept(stored.Revoked)
	for id, until := range known.Revoked {
		_, has := stored.Revoked[id]
		if !has && !until.Before(oldest) {
			return true
		}
	}
	for key, change := range known.Seats {
		if stored.Seats[key].Serial < change.Serial {
			return true
		}
	}
	return false
}

// SeatChanges returns those of both maps, and the later one for a node that is in both.
func SeatChanges(a, b map[string]registry.SeatChange) map[string]registry.SeatChange {
	all := map[string]registry.SeatChange{}
	maps.Copy(all, a)
	for key, change := range b {
		if all[key].Serial < change.Serial {
			all[key] = change
		}
	}
	return all
}

// keptRevocations is how many revocations stay although they have ended. A node's key outlasts its
// certificates: it gets new ones from a restored store, or from a replica that is cut off. So many
// take under a third of the 1 MiB that a node may send to a restored store.
const keptRevocations = 5000

// oldestKept returns the earliest of the keptRevocations latest ends, or zero if there are fewer.
func oldestKept(revoked map[string]time.Time) time.Time {
	if len(revoked) < keptRevocations {
		return time.Time{}
	}
	ends := slices.SortedFunc(maps.Values(revoked), time.Time.Compare) // those that never end come first
	return ends[len(ends)-keptRevocations]
}

// Revocations returns those of both maps, with the later end of each. Beyond keptRevocations it
// drops the oldest of those whose certificates have expired by every node's clock.
func Revocations(now time.Time, a, b map[string]time.Time) map[string]time.Time {
	all := map[string]time.Time{}
	maps.Copy(all, a)
	for id, until := range b {
		other, twice := all[id]
		if !twice || lastsLonger(until, other) {
			all[id] = until
		}
	}
	oldest := oldestKept(all)
	maps.DeleteFunc(all, func(_ string, until time.Time) bool {
		ended := !lastsLonger(until, now.Add(-2*pki.MaxSkew))
		return ended && until.Before(oldest)
	})
	return all
}

// lastsLonger compares ends, of which zero is never.
func lastsLonger(a, b time.Time) bool {
	if a.IsZero() || b.IsZero() {
		return a.IsZero()
	}
	return a.After(b)
}

// Union returns the names in either list, sorted.
func Union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}
