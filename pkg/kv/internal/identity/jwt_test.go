package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// keep writes a pair of keys and returns the options that name them.
func keep(t *testing.T, private crypto.Signer) (priv, pub string) {
	t.Helper()
	dir := t.TempDir()
	priv, pub = filepath.Join(dir, "private"), filepath.Join(dir, "public")
	data, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		t.Fatal(err)
	}
	for path, block := range map[string]*pem.Block{priv: {Type: "PRIVATE KEY", Bytes: data}, pub: {Type: "PUBLIC KEY", Bytes: public}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return ",priv-key=" + priv, ",pub-key=" + pub
}

func TestKeys(t *testing.T) {
	rsaKey, err1 := rsa.GenerateKey(rand.Reader, 2048)
	ecKey, err2 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	_, edKey, err3 := ed25519.GenerateKey(rand.Reader)
	_, otherKey, err4 := ed25519.GenerateKey(rand.Reader)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		t.Fatal(err)
	}
	_, other := keep(t, otherKey)
	for method, key := range map[string]crypto.Signer{"RS256": rsaKey, "PS512": rsaKey, "ES256": ecKey, "EdDSA": edKey} {
		private, public := keep(t, key)
		option := "sign-method=" + method
		signs, err := newSigner(option + private + public)
		if err != nil {
			t.Fatal(err)
		}
		verifies, err := newSigner(option + public)
		if err != nil {
			t.Fatal(err)
		}
		alice := auth.Caller{Name: "alice", Revision: 5}
		token, err := signs.sign(alice)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*signer{signs, verifies} {
			if caller, err := s.verify(token); err != nil || caller != alice {
				t.Errorf("%s: %v, %v", method, caller, err)
			}
		}
		if _, err := verifies.sign(alice); !errors.Is(err, errVerifyOnly) {
			t.Errorf("%s: signed with the public key: %v", method, err)
		}
		if _, err := newSigner(option + private + other); err == nil {
			t.Errorf("%s: took a public key of another", method)
		}
	}
}

// TestForged has tokens that are to be refused.
func TestForged(t *testing.T) {
	s, err := newSigner("sign-method=HS256,ttl=-1s,priv-key=testdata/secret")
	if err != nil {
		t.Fatal(err)
	}
	expired, err := s.sign(auth.Caller{Name: "alice", Revision: 5})
	if err != nil {
		t.Fatal(err)
	}
	forge := func(method jwt.SigningMethod, key any, c jwt.MapClaims) string {
		token, err := jwt.NewWithClaims(method, c).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	good := jwt.MapClaims{"username": "alice", "revision": 5}
	if caller, err := s.verify(forge(s.method, s.key, good)); err != nil || caller.Name != "alice" {
		t.Fatal(caller, err)
	}
	for name, token := range map[string]string{
		"expired":     expired,
		"unsigned":    forge(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, good),
		"other key":   forge(s.method, []byte("guess"), good),
		"other hash":  forge(jwt.SigningMethodHS512, s.key, good),
		"no user":     forge(s.method, s.key, jwt.MapClaims{"revision": 5}),
		"no revision": forge(s.method, s.key, jwt.MapClaims{"username": "alice"}),
		"nothing":     "",
	} {
		if caller, err := s.verify(token); err == nil {
			t.Errorf("%s: taken for %v", name, caller)
		}
	}
}

func FuzzToken(f *testing.F) {
	s, err := newSigner("sign-method=HS256,priv-key=testdata/secret")
	if err != nil {
		f.Fatal(err)
	}
	token, err := s.sign(auth.Caller{Name: "alice", Revision: 5})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(token)
	f.Add("a.b.c")
	f.Add("eyJhbGciOiJub25lIn0.e30.")
	f.Fuzz(func(t *testing.T, token string) {
		if caller, err := s.verify(token); err == nil && caller != (auth.Caller{Name: "alice", Revision: 5}) {
			t.Errorf("%q is %v", token, caller)
		}
	})
}
