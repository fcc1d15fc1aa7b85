package signature

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"

	notary "github.com/notaryproject/notation-core-go/signature"
	"github.com/notaryproject/notation-core-go/signature/cose"
	"github.com/notaryproject/notation-core-go/signature/jws"
)

// The envelopes that notation's signatures come in.
const (
	JWSType  = jws.MediaTypeEnvelope
	COSEType = cose.MediaTypeEnvelope
)

const notationPayload = "application/vnd.cncf.notary.payload.v1+json"

// Notation returns the signature in an envelope of the Notary Project, which is true by the
// certificates that come with it. Whose those are, Check finds out.
func Notation(mediaType string, envelope []byte) (Signature, error) {
	parsed, err := notary.ParseEnvelope(mediaType, envelope)
	if err != nil {
		return Signature{}, err
	}
	content, err := parsed.Verify()
	if err != nil {
		return Signature{}, err
	}
	said := content.SignerInfo.SignedAttributes
	if content.Payload.ContentType != notationPayload || said.SigningScheme != notary.SigningSchemeX509 {
		return Signature{}, fmt.Errorf("unsupported signature type %q with the scheme %q", content.Payload.ContentType, said.SigningScheme)
	}
	for _, attribute := range said.ExtendedAttributes {
		if attribute.Critical {
			return Signature{}, fmt.Errorf("it requires %v, which is not supported", attribute.Key)
		}
	}
	var payload struct{ TargetArtifact struct{ Digest string } }
	if err := json.Unmarshal(content.Payload.Content, &payload); err != nil {
		return Signature{}, err
	}
	return Signature{about: payload.TargetArtifact.Digest, chain: content.SignerInfo.CertificateChain, expires: said.Expiry}, nil
}

// byAuthorities returns what says whether a signer has a certificate from one of the requirement's, for
// code, that holds now.
func (r *Requirement) byAuthorities(texts [][]byte) (func(Signature) bool, error) {
	roots := x509.NewCertPool()
	for _, text := range texts {
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("cannot use a key of the signature policy: %s takes certificates, in PEM", notarized)
		}
	}
	return func(s Signature) bool {
		if len(s.chain) == 0 || len(r.Subjects) > 0 && !slices.Contains(r.Subjects, s.chain[0].Subject.String()) {
			return false
		}
		between := x509.NewCertPool()
		for _, certificate := range s.chain[1:] {
			between.AddCert(certificate)
		}
		_, err := s.chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning}})
		return err == nil
	}, nil
}
