package signature

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

func TestEachKindOfKeyVerifies(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 1024) // these fail only for an invalid size
	ecKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	_, edKey, _ := ed25519.GenerateKey(rand.Reader)
	payload := []byte("payload")
	sum := sha256.Sum256(payload)
	for _, c := range []struct {
		key    crypto.Signer
		signed []byte
		hash   crypto.Hash
	}{{rsaKey, sum[:], crypto.SHA256}, {ecKey, sum[:], crypto.SHA256}, {edKey, payload, 0}} {
		signature, err := c.key.Sign(rand.Reader, c.signed, c.hash)
		if err != nil || !verify(c.key.Public(), payload, signature) || verify(c.key.Public(), []byte("another"), signature) {
			t.Errorf("%T: %v", c.key, err)
		}
	}
	if verify("an unknown kind", payload, nil) {
		t.Error("an unknown kind of key verifies")
	}
}

// The same key may have signed a report that an image is vulnerable.
func TestAnAttestationIsNoSignature(t *testing.T) {
	if _, err := Simple([]byte(strings.Replace(string(read(t, "simple.json")), "image signature", "attestation", 1)), nil); err == nil {
		t.Error("accepted another type of payload")
	}
	for statement, valid := range map[string]bool{
		`{"predicateType": "https://sigstore.dev/cosign/sign/v1", "subject": [{}]}`:             true,
		`{"predicateType": "https://cosign.sigstore.dev/attestation/vuln/v1", "subject": [{}]}`: false,
		`{"predicateType": "https://sigstore.dev/cosign/sign/v1", "subject": []}`:               false,
	} {
		_, err := Bundle(fmt.Appendf(nil, `{"dsseEnvelope": {"payload": %q}}`, base64.StdEncoding.EncodeToString([]byte(statement))))
		if (err == nil) != valid {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

func TestNoPartOfAPolicyIsIgnored(t *testing.T) {
	for _, text := range []string{
		`{"default": [{"type": "insecureAcceptAnything"}], "transport": {}}`,
		`{"default": [{"type": "insecureAcceptAnything", "keyPath2": "/k"}]}`,
		`{"default": [{"type": "reject"}], "transports": {"docker": {"a": []}}}`,
		`{"default": [{"type": "sigstoreSigned", "keyPath": "/k", "subjects": ["CN=a"]}]}`,
		`{"default": [{"type": "notationSigned", "keyPath": "/k", "signedIdentity": {"type": "matchRepository"}}]}`,
	} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
	if p, err := Read("testdata"); err == nil {
		t.Errorf("a policy that cannot be read is %v", p)
	}
	if p, err := Read("testdata/cosign.pub"); err == nil {
		t.Errorf("a policy that cannot be parsed is %v", p)
	}
}

func TestAnExpiredSignatureIsRefused(t *testing.T) {
	private, payload := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), []byte("payload")
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	require.NoError(t, err)
	r := Requirement{Type: signed, KeyData: pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})}
	digest := v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("0", 64)}
	check := func(left time.Duration) error {
		s := Signature{Payload: payload, Signature: ed25519.Sign(private, payload), about: digest.String(), expires: time.Now().Add(left)}
		return r.Check(name.MustParseReference("registry.example/app"), []v1.Hash{digest}, []Signature{s})
	}
	require.NoError(t, check(time.Hour))
	require.ErrorContains(t, check(-time.Hour), "has expired")
}
