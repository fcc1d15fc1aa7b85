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
	"slices"

	"github.com/google/go-tpm/tpm2"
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

// pcrs is the part of the policy that has fixed values.
func (p Policy) pcrs() tpm2.PolicyPCR {
	indexes := []uint{LatchPCR}
	if p.SecureBoot != nil {
		indexes = append(indexes, SecureBootPCR)
	}
	if p.Arguments != nil {
		indexes = append(indexes, ArgumentsPCR)
	}
	sum := sha256.Sum256(slices.Concat(p.SecureBoot, p.Arguments, make([]byte, sha256.Size)))
	return tpm2.PolicyPCR{Pcrs: selection(indexes...), PcrDigest: tpm2.TPM2BDigest{Buffer: sum[:]}}
}

// signer returns Key as the TPM loads it.
func (p Policy) signer() (tpm2.TPMTPublic, error) {
	key, err := x509.ParsePKCS1PublicKey(p.Key)
	if err != nil || key.N.BitLen() != policyKeyBits {
		return tpm2.TPMTPublic{}, errors.New("the policy key is invalid")
	}
	return tpm2.TPMTPublic{
		Type: tpm2.TPMAlgRSA, NameAlg: tpm2.TPMAlgSHA256,
		ObjectAttributes: tpm2.TPMAObject{SignEncrypt: true, Decrypt: true, UserWithAuth: true},
		Parameters:       tpm2.NewTPMUPublicParms(tpm2.TPMAlgRSA, &tpm2.TPMSRSAParms{KeyBits: policyKeyBits, Exponent: uint32(key.E)}),
		Unique:           tpm2.NewTPMUPublicID(tpm2.TPMAlgRSA, &tpm2.TPM2BPublicKeyRSA{Buffer: key.N.Bytes()}),
	}, nil
}

// digest is what a session has when TPM.Unseal has proved the policy.
func (p Policy) digest(until uint64) ([]byte, error) {
	validArguments := p.Arguments == nil || len(p.Arguments) == sha256.Size
	validState := until != 0 || len(p.SecureBoot) == sha256.Size
	if !validState || !validArguments {
		return nil, errors.New("the value of a PCR is invalid")
	}
	calculator, err := tpm2.NewPolicyCalculator(tpm2.TPMAlgSHA256)
	if err != nil {
		return nil, err
	}
	if p.Key != nil {
		signer, err := p.signer()
		if err != nil {
			return nil, err
		}
		name, err := tpm2.ObjectName(&signer)
		if err != nil {
			return nil, err
		}
		if err := (tpm2.PolicyAuthorize{KeySign: *name}).Update(calculator); err != nil {
			return nil, err
		}
	}
	if err := p.pcrs().Update(calculator); err != nil {
		return nil, err
	}
	if until != 0 {
		if err := before(until).update(calculator); err != nil {
			return nil, err
		}
	}
	return calculator.Hash().Digest, nil
}
