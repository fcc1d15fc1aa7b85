//go:build !client

package tpm

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"slices"

	"github.com/google/go-tpm/tpm2"
)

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
