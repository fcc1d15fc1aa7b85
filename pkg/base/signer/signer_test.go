package signer

import (
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/signertest"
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

// rsaKey returns a public key of a size, to which nobody has the private key.
func rsaKey(bits uint) *rsa.PublicKey {
	modulus := new(big.Int).Lsh(big.NewInt(1), bits-1)
	return &rsa.PublicKey{N: modulus.SetBit(modulus, 0, 1), E: 65537}
}

func TestUnsupportedKeys(t *testing.T) {
	x25519, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"a short RSA key":    encode(t, rsaKey(2047)),
		"a key for exchange": encode(t, x25519.PublicKey()),
		"another PEM type":   strings.ReplaceAll(encode(t, rsaKey(2048)), "PUBLIC", "PRIVATE"),
	} {
		if _, err := ParsePublicKey([]byte(text)); err == nil {
			t.Errorf("accepted %s", name)
		}
	}
}

func TestEverySchemeIsRequestedAndVerified(t *testing.T) {
	p256, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]struct {
		public string
		opts   crypto.SignerOpts
	}{
		"ecdsa-sha256":     {encode(t, &p256.PublicKey), crypto.SHA256},
		"rsa-pkcs1-sha256": {encode(t, rsaKey(2048)), crypto.SHA256},
		"rsa-pss-sha256":   {encode(t, rsaKey(2048)), &rsa.PSSOptions{Hash: crypto.SHA256}},
	} {
		const script = `run() { case $1 in public-key) printf %%s '%s';; sign) printf %%s "$2" >&2; head -c 256 /dev/zero;; esac; }; run`
		var requested strings.Builder
		key, err := Open(fmt.Sprintf(script, c.public), &requested)
		if err != nil {
			t.Fatal(err)
		}
		_, err = key.Sign(nil, make([]byte, sha256.Size), c.opts)
		if !strings.Contains(fmt.Sprint(err), "not a binary "+want) || requested.String() != want {
			t.Errorf("%s: requested %q, and got %v", want, requested.String(), err)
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

func TestOnlyTheSchemesHashIsSigned(t *testing.T) {
	private, message := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), []byte("message")
	file := t.TempDir() + "/signature"
	require.NoError(t, os.WriteFile(file, ed25519.Sign(private, message), 0o600))
	key, err := Open(fmt.Sprintf(`run() { case $1 in public-key) printf %%s '%s';; sign) cat '%s';; esac; }; run`, encode(t, private.Public()), file), nil)
	require.NoError(t, err)
	signature, err := key.Sign(nil, message, crypto.Hash(0))
	require.NoError(t, err)
	require.Equal(t, ed25519.Sign(private, message), signature)
	_, err = key.Sign(nil, message, crypto.SHA512)
	require.ErrorContains(t, err, "cannot sign with ed25519")
}
