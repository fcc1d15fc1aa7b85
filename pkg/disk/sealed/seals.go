//go:build !client

package sealed

import (
	"bytes"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// Seals returns what the token claims to have. The first is the main one.
func (v *Volume) Seals() []tpm.Sealed { return v.token.Seals }

// Settle leaves the seals for the state in which the host has just unsealed, and for the next
// values of PCR 7, and makes those that are missing. An announcement ends if PCR 7 has changed
// since, or the TPM's clock has passed it. Settle also repairs a header whose update was interrupted.
func (v *Volume) Settle(now tpm.Policy, next [][]byte, clock uint64) error {
	key, err := v.checked("node key", nodeKey)
	if err != nil {
		return err
	}
	var seals []tpm.Sealed
	for _, state := range slices.Concat([][]byte{now.SecureBoot}, next) {
		p := now
		p.SecureBoot = state
		if len(withState(seals, p)) > 0 {
			continue
		}
		present := withState(v.token.Seals, p)
		for _, p.Key = range v.policyKeys(now) {
			if slices.ContainsFunc(present, func(s tpm.Sealed) bool { return s.Policy.Key == nil || bytes.Equal(s.Policy.Key, p.Key) }) {
				continue
			}
			s, err := tpm.Seal(key, p)
			if err != nil {
				return err
			}
			present = append(present, s)
		}
		seals = append(seals, present...)
	}
	unchanged := bytes.Equal(v.token.AnnouncedIn, now.SecureBoot)
	for _, s := range v.token.Seals {
		if unchanged && s.Until > clock {
			seals = append(seals, s)
		}
	}
	return v.change(func(t *token) {
		t.Seals = seals
		t.vouchFor(v.key, now.Key)
	})
}

// Announce lets boots with ANY value of PCR 7 unseal, until the TPM's clock reaches a value.
func (v *Volume) Announce(now tpm.Policy, until uint64) error {
	key, err := v.checked("node key", nodeKey)
	if err != nil {
		return err
	}
	seals := slices.DeleteFunc(slices.Clone(v.token.Seals), func(s tpm.Sealed) bool { return s.Until != 0 })
	p := now
	for _, p.Key = range v.policyKeys(now) {
		s, err := tpm.SealUntil(key, p, until)
		if err != nil {
			return err
		}
		seals = append(seals, s)
	}
	return v.change(func(t *token) { t.Seals, t.AnnouncedIn = seals, now.SecureBoot })
}

// policyKeys returns the keys to seal to: that of the running release, and those of the token that
// a holder of the volume key has vouched for. nil stands for any release.
func (v *Volume) policyKeys(now tpm.Policy) [][]byte {
	keys := [][]byte{now.Key}
	for _, s := range v.token.Seals {
		key := s.Policy.Key
		if key == nil && now.Arguments == nil {
			return [][]byte{nil} // without Secure Boot, a policy key keeps nobody out
		}
		if key != nil && contains(v.token.Proofs, v.token.proof(v.key, key)) && !contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (t *token) proof(volumeKey, policyKey []byte) []byte {
	return derive(volumeKey, "policy key", slices.Concat(t.Salt, policyKey))
}

func (t *token) vouchFor(volumeKey, policyKey []byte) {
	proof := t.proof(volumeKey, policyKey)
	if policyKey != nil && !contains(t.Proofs, proof) {
		t.Proofs = append(slices.Clone(t.Proofs), proof)
	}
}

func contains(list [][]byte, item []byte) bool {
	return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, item) })
}

// mayUnseal spares a slow TPM the seals for another value of PCR 7. An announcement does not
// excuse turning Secure Boot off, which the TPM cannot tell from any other change.
func mayUnseal(s tpm.Sealed, pcr []byte, b tpm.Boot) bool {
	if s.Until == 0 {
		return bytes.Equal(s.Policy.SecureBoot, pcr)
	}
	return b.SecureBoot || s.Policy.Arguments == nil
}
