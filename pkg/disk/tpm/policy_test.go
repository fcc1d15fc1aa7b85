package tpm

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichPoliciesAreWeaker(t *testing.T) {
	set := []byte{1}
	policies := map[string]Policy{"none": {}, "Secure Boot": {Arguments: set}, "a key": {Key: set}, "both": {Arguments: set, Key: set}}
	for before, weaker := range map[string][]string{
		"none": nil, "Secure Boot": {"none", "a key"}, "a key": {"none", "Secure Boot"}, "both": {"none", "Secure Boot", "a key"},
	} {
		var found []string
		for name, now := range policies {
			if policies[before].Weakens(now) {
				found = append(found, name)
			}
		}
		require.ElementsMatch(t, weaker, found, before)
	}
}

func TestAPolicyWithATruncatedPCRHasNoDigest(t *testing.T) {
	whole := make([]byte, sha256.Size)
	for _, p := range []Policy{{SecureBoot: whole, Arguments: whole[1:]}, {SecureBoot: whole[1:]}} {
		_, err := p.digest(0)
		require.ErrorContains(t, err, "the value of a PCR is invalid")
	}
}
