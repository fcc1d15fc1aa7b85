package signature

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	notary "github.com/notaryproject/notation-core-go/signature"
	"github.com/notaryproject/notation-core-go/signature/cose"
	"github.com/stretchr/testify/require"
)

type certified struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// certify makes a root without an issuer, and a CA without a usage.
func certify(t *testing.T, subject string, issuer *certified, usage ...x509.ExtKeyUsage) *certified {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	c := &certified{key: key, Certificate: &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: subject}, NotBefore: time.Now().Add(-3 * time.Hour), NotAfter: time.Now().Add(time.Hour),
		BasicConstraintsValid: true, IsCA: usage == nil, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usage,
	}}
	if c.IsCA {
		c.KeyUsage = x509.KeyUsageCertSign
	}
	issuer = cmp.Or(issuer, c)
	der, err := x509.CreateCertificate(rand.Reader, c.Certificate, issuer.Certificate, key.Public(), issuer.key)
	require.NoError(t, err)
	c.Certificate, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	return c
}

func TestWhichNotationSignaturesCount(t *testing.T) {
	root := certify(t, "root", nil)
	between := certify(t, "between", root)
	leaf := certify(t, "builds", between, x509.ExtKeyUsageCodeSigning)
	signer, err := notary.NewLocalSigner([]*x509.Certificate{leaf.Certificate, between.Certificate, root.Certificate}, leaf.key)
	require.NoError(t, err)
	digest := v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("0", 64)}
	sign := func(change func(*notary.SignRequest)) []byte {
		request := &notary.SignRequest{
			Payload: notary.Payload{ContentType: notationPayload, Content: fmt.Appendf(nil, `{"targetArtifact": {"digest": %q}}`, digest)},
			Signer:  signer, SigningTime: time.Now().Add(-2 * time.Hour), SigningScheme: notary.SigningSchemeX509,
		}
		change(request)
		envelope, err := cose.NewEnvelope().Sign(request)
		require.NoError(t, err)
		return envelope
	}
	trusting := func(ca *certified, subjects ...string) *Requirement {
		return &Requirement{Type: notarized, Subjects: subjects, KeyData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})}
	}
	check := func(r *Requirement, envelope []byte) error {
		s, err := Notation(COSEType, envelope)
		if err != nil {
			return err
		}
		return r.Check(parse(t, "app"), []v1.Hash{digest}, []Signature{s})
	}
	sound := sign(func(*notary.SignRequest) {})
	require.NoError(t, check(trusting(root), sound))
	require.NoError(t, check(trusting(root, "CN=builds"), sound))
	require.ErrorIs(t, check(trusting(root, "CN=between"), sound), ErrRefused)
	require.ErrorIs(t, check(trusting(certify(t, "root", nil)), sound), ErrRefused)
	require.Error(t, check(trusting(root), bytes.Replace(sound, []byte("targetArtifact"), []byte("TargetArtifact"), 1)))
	for _, kind := range []string{notarized, signed} {
		require.ErrorContains(t, check(&Requirement{Type: kind, KeyData: []byte("text")}, sound), "PEM")
	}
	for want, change := range map[string]func(*notary.SignRequest){
		"application/json": func(r *notary.SignRequest) { r.Payload.ContentType = "application/json" },
		"signingAuthority": func(r *notary.SignRequest) { r.SigningScheme = notary.SigningSchemeX509SigningAuthority },
		"requires plugin": func(r *notary.SignRequest) {
			r.ExtendedSignedAttributes = []notary.Attribute{{Key: "plugin", Critical: true, Value: "x"}}
		},
		"has expired": func(r *notary.SignRequest) { r.Expiry = time.Now().Add(-time.Hour) },
	} {
		require.ErrorContains(t, check(trusting(root), sign(change)), want)
	}
	for _, chain := range [][]*x509.Certificate{nil, {certify(t, "web", root, x509.ExtKeyUsageServerAuth).Certificate}} {
		require.ErrorIs(t, trusting(root).Check(parse(t, "app"), []v1.Hash{digest}, []Signature{{about: digest.String(), chain: chain}}), ErrRefused)
	}
}
