package token

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWhatParseRefuses(t *testing.T) {
	with := func(change func(*Token)) string {
		token := sample(t)
		change(&token)
		return token.String()
	}
	valid := sample(t).String()
	for text, want := range map[string]string{
		with(func(t *Token) { t.Uses = 0 }):                                   "uses",
		with(func(t *Token) { t.Uses = MaxUses + 1 }):                         "uses",
		with(func(t *Token) { t.Expires = time.Unix(-1, 0) }):                 "expiry",
		with(func(t *Token) { t.Expires = t.Expires.AddDate(9000, 0, 0) }):    "expiry",
		with(func(t *Token) { t.Peers = []string{"2001:db8::1%eth0"} }):       "invalid peer",
		with(func(t *Token) { t.Peers = []string{strings.Repeat("a", 254)} }): "invalid peer",

		valid + strings.Repeat(" ", maxLength):                  "longer than",
		strings.TrimPrefix(valid, prefix):                       "does not begin with",
		with(func(t *Token) { t.Peers = []string{"ab"} }) + "!": "altered", // base64 returns all that precedes it
	} {
		if _, err := Parse(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.200s: got %v, want %q", text, err, want)
		}
	}
}

func TestATokenNamesOneCA(t *testing.T) {
	ours, other := &x509.Certificate{Raw: []byte("ours")}, &x509.Certificate{Raw: []byte("other")}
	token := sample(t)
	if !token.Founds() || token.Names(ours) {
		t.Error("a founding token has a CA")
	}
	token.CA = sha256.Sum256(ours.Raw)
	if token.Founds() || !token.Names(ours) || token.Names(other) {
		t.Errorf("founds %t, names ours %t, names another %t", token.Founds(), token.Names(ours), token.Names(other))
	}
}

func TestTokensAtTheLimitsAreValid(t *testing.T) {
	peers := slices.Repeat([]string{strings.Repeat("a", 253)}, MaxPeers)
	for uses, expires := range map[int]time.Time{1: time.Unix(0, 0), MaxUses: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)} {
		token, err := Founding(peers, uses, expires)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Parse(fmt.Sprintf("%*s", maxLength, token)); err != nil {
			t.Errorf("%d uses until %v: %v", uses, expires, err)
		}
	}
}

func TestAProofHoldsForOneTokenSideAndConnection(t *testing.T) {
	token := sample(t)
	altered := token
	altered.Uses++
	proof := token.Key().Prove("node", []byte("a"))
	if !bytes.Equal(proof, token.Key().Prove("node", []byte("a"))) {
		t.Error("the two ends get different proofs")
	}
	for name, other := range map[string][]byte{
		"another token":      sample(t).Key().Prove("node", []byte("a")),
		"an altered token":   altered.Key().Prove("node", []byte("a")),
		"the other side":     token.Key().Prove("cluster", []byte("a")),
		"another connection": token.Key().Prove("node", []byte("b")),
	} {
		if bytes.Equal(proof, other) {
			t.Errorf("it also holds for %s", name)
		}
	}
	if token.ID() == sample(t).ID() || strings.Contains(fmt.Sprintf("%x", token.Secret), token.ID()) {
		t.Errorf("the ID %s is not unique, or is a part of the secret", token.ID())
	}
}
