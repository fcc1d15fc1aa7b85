package signature

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// A Signature is one that a registry has for an image.
type Signature struct {
	Payload   []byte // what was signed
	Signature []byte

	about      string              // digest, when the payload is true
	repository string              // "" when the payload does not say
	chain      []*x509.Certificate // of notation's signer, who comes first
	expires    time.Time           // zero for never
}

// Simple returns a signature as cosign up to version 2 makes them.
// (https://github.com/sigstore/cosign/blob/main/specs/SIGNATURE_SPEC.md)
func Simple(payload, signature []byte) (Signature, error) {
	var p struct {
		Critical struct {
			Identity struct {
				Reference string `json:"docker-reference"`
			}
			Image struct {
				Digest string `json:"docker-manifest-digest"`
			}
			Type string
		}
	}
	if err := json.Unmarshal(payload, &p); err != nil {
		return Signature{}, err
	}
	if p.Critical.Type != "cosign container image signature" {
		return Signature{}, fmt.Errorf("unsupported signature type %q", p.Critical.Type)
	}
	s := Signature{Payload: payload, Signature: signature, about: p.Critical.Image.Digest}
	ref, err := name.ParseReference(p.Critical.Identity.Reference)
	if err == nil {
		s.repository = image.Full(ref.Context())
	}
	return s, err
}

// BundleType is that of signatures as cosign makes them from version 3 on.
const BundleType = "application/vnd.dev.sigstore.bundle.v0.3+json"

// Bundle returns the signatures in such a bundle. They do not say for which repository.
func Bundle(text []byte) (list []Signature, err error) {
	var b struct {
		Envelope struct {
			Payload     []byte
			PayloadType string
			Signatures  []struct{ Sig []byte }
		} `json:"dsseEnvelope"`
	}
	if err := json.Unmarshal(text, &b); err != nil {
		return nil, err
	}
	var statement struct {
		Subject       []struct{ Digest map[string]string }
		PredicateType string
	}
	if err := json.Unmarshal(b.Envelope.Payload, &statement); err != nil {
		return nil, err
	}
	if statement.PredicateType != "https://sigstore.dev/cosign/sign/v1" || len(statement.Subject) != 1 {
		return nil, fmt.Errorf("unsupported signature type %q", statement.PredicateType) // which says something else of the image
	}
	// https://github.com/secure-systems-lab/dsse/blob/master/protocol.md
	content := fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(b.Envelope.PayloadType), b.Envelope.PayloadType, len(b.Envelope.Payload), b.Envelope.Payload)
	for _, s := range b.Envelope.Signatures {
		list = append(list, Signature{Payload: content, Signature: s.Sig, about: "sha256:" + statement.Subject[0].Digest["sha256"]})
	}
	return list, nil
}

// Check says whether an image meets one requirement. digests are those that stand for it: of
// its manifest, and of the list that this was found in.
func (r *Requirement) Check(ref name.Reference, digests []v1.Hash, signatures []Signature) error {
	switch r.Type {
	case accept:
		return nil
	case reject:
		return ErrRefused
	case signed, notarized:
	default:
		return fmt.Errorf("%w: it asks for %q, which is not supported; %s is", ErrRefused, r.Type, signed)
	}
	trusted, err := r.signers()
	if err != nil {
		return err
	}
	repository := image.Full(ref.Context())
	if r.Identity.Type == givenRepository {
		repository = r.Identity.Repository
	}
	why := "it has no signature"
	for _, s := range signatures {
		switch {
		case !trusted(s):
			why = "it is not signed by a key in the policy"
		case !slices.ContainsFunc(digests, func(d v1.Hash) bool { return d.String() == s.about }):
			why = "its signature is for other content"
		case !s.expires.IsZero() && time.Now().After(s.expires):
			why = "its signature has expired"
		case s.repository != "" && s.repository != repository:
			why = fmt.Sprintf("its signature is for %s", s.repository)
		default:
			return nil
		}
	}
	return fmt.Errorf("%w: %s", ErrRefused, why)
}

// signers returns what says whether a signature is by somebody whom the requirement names.
func (r *Requirement) signers() (func(Signature) bool, error) {
	texts := append(slices.Clone(r.KeyDatas), r.KeyData)
	for _, path := range append(slices.Clone(r.KeyPaths), r.KeyPath) {
		if path == "" {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("cannot read a key of the signature policy: %w", err)
		}
		texts = append(texts, text)
	}
	texts = slices.DeleteFunc(texts, func(text []byte) bool { return len(text) == 0 })
	if r.Type == notarized {
		return r.byAuthorities(texts)
	}
	var keys []crypto.PublicKey
	for _, text := range texts {
		block, _ := pem.Decode(text)
		if block == nil {
			return nil, errors.New("cannot use a key of the signature policy: it is not a PEM file")
		}
		key, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("cannot use a key of the signature policy: %w", err)
		}
		keys = append(keys, key)
	}
	return func(s Signature) bool {
		return slices.ContainsFunc(keys, func(key crypto.PublicKey) bool { return verify(key, s.Payload, s.Signature) })
	}, nil
}

func verify(key crypto.PublicKey, payload, signature []byte) bool {
	sum := sha256.Sum256(payload)
	switch key := key.(type) {
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(key, sum[:], signature)
	case ed25519.PublicKey:
		return ed25519.Verify(key, payload, signature)
	case *rsa.PublicKey:
		return rsa.VerifyPKCS1v15(key, crypto.SHA256, sum[:], signature) == nil
	}
	return false
}
