package tpm

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
)

// A Policy says which TPM unseals a secret, and in which boots. It holds no secret.
type Policy struct {
	TPM        []byte `json:"tpm"`             // its storage key, a TPMT_PUBLIC
	SecureBoot []byte `json:"pcr7"`            // the value of SecureBootPCR
	Arguments  []byte `json:"pcr12,omitempty"` // the value of ArgumentsPCR; set if Secure Boot is on
	// Key, in PKCS #1, signs the values of ImagePCR that unseal. Without it any image does.
	Key []byte `json:"key,omitempty"`
}

const policyKeyBits = 2048 // the only size that every TPM has

// WithKey returns the policy for images that another key, given in PEM, has signed.
func (p Policy) WithKey(text []byte) (Policy, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return p, errors.New("cannot use the policy key: expected a public key in PEM")
	}
	parsed, _ := x509.ParsePKIXPublicKey(block.Bytes) // nil is no RSA key
	key, isRSA := parsed.(*rsa.PublicKey)
	if !isRSA || key.N.BitLen() != policyKeyBits {
		return p, fmt.Errorf("cannot use the policy key: expected a PUBLIC KEY of RSA with %d bits", policyKeyBits)
	}
	p.Key = x509.MarshalPKCS1PublicKey(key)
	return p, nil
}

// Changes lists, in words for an operator, how another policy differs. The key does not count
// if p has none, because any image satisfies p then.
func (p Policy) Changes(now Policy) []string {
	var changes []string
	if !bytes.Equal(p.TPM, now.TPM) {
		changes = append(changes, "the TPM is another one, or was cleared")
	}
	switch wasOn, isOn := p.Arguments != nil, now.Arguments != nil; {
	case wasOn && !isOn:
		changes = append(changes, "Secure Boot was turned off")
	case isOn && !wasOn:
		changes = append(changes, "Secure Boot was turned on")
	default:
		if !bytes.Equal(p.SecureBoot, now.SecureBoot) {
			changes = append(changes, "the firmware's Secure Boot settings or keys have changed (PCR 7)")
		}
		if !bytes.Equal(p.Arguments, now.Arguments) {
			changes = append(changes, "the kernel arguments or addons from outside the image have changed (PCR 12)")
		}
	}
	switch {
	case p.Key == nil:
	case now.Key == nil:
		changes = append(changes, "the release is not signed")
	case !bytes.Equal(p.Key, now.Key):
		changes = append(changes, "the release is signed with another policy key")
	}
	return changes
}

// Weakens reports whether a new policy drops a protection that p has.
func (p Policy) Weakens(now Policy) bool {
	losesSecureBoot := p.Arguments != nil && now.Arguments == nil
	losesSignature := p.Key != nil && now.Key == nil
	return losesSecureBoot || losesSignature
}

// Fingerprint identifies the whole policy by 80 bits, for a person to compare.
func (p Policy) Fingerprint() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %x", p.TPM, p.SecureBoot, p.Arguments, p.Key))
	return hex.EncodeToString(sum[:10])
}
