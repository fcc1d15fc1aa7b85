package signer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/internal/testing/signertest"
)

func TestSoftHSM(t *testing.T) {
	digest := sha256.Sum256([]byte("message"))
	for kind, options := range map[string][]crypto.SignerOpts{
		signertest.Ed25519: {crypto.Hash(0)},
		signertest.ECDSA:   {crypto.SHA256},
		signertest.RSA:     {crypto.SHA256, &rsa.PSSOptions{Hash: crypto.SHA256}},
	} {
		t.Run(kind, func(t *testing.T) {
			var messages strings.Builder
			key, err := Open(signertest.Key(t, kind), &messages)
			if err != nil {
				t.Fatal(err, messages.String())
			}
			for _, opts := range options {
				if _, err := key.Sign(nil, digest[:], opts); err != nil {
					t.Error(err, messages.String())
				}
			}
			if _, err := key.Sign(nil, digest[:], crypto.SHA512); err == nil {
				t.Error("signed a SHA-512 digest")
			}
		})
	}
}

func encode(t testing.TB, public crypto.PublicKey) string {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func TestBadSigners(t *testing.T) {
	good := encode(t, make(ed25519.PublicKey, ed25519.PublicKeySize))
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ public, sign, want string }{
		{"", "", "not a PEM block"},
		{good + good, "", "more than one"},
		{encode(t, &p384.PublicKey), "", "ECDSA on P-256"},
		{good, "exit 3", "exit status 3"},
		{good, "true", "not a binary ed25519 signature"},
		{good, "head -c 64 /dev/urandom", "not a binary ed25519 signature"},
		{good, "head -c 100000 /dev/zero", "cannot run the signer's sign"},
	} {
		key, err := Open(fmt.Sprintf(`secret() { case $1 in public-key) printf %%s '%s';; sign) %s;; esac; }; secret`, c.public, c.sign), nil)
		if err == nil {
			_, err = key.Sign(nil, []byte("message"), crypto.Hash(0))
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q and not the command", err, c.want)
		}
	}
}

func FuzzParsePublicKey(f *testing.F) {
	good := encode(f, make(ed25519.PublicKey, ed25519.PublicKeySize))
	for _, text := range []string{good, "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n"), "\n " + good + "\n"} {
		if _, err := ParsePublicKey([]byte(text)); err != nil {
			f.Errorf("%q: %v", text, err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		public, err := ParsePublicKey([]byte(text))
		if err == nil && schemeOf(public, crypto.SHA256).name == "" {
			t.Error("accepted a key without a scheme")
		}
	})
}
