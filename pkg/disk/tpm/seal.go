//go:build !client

package tpm

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"
)

// A Sealed is a secret that only the TPM of its policy can read. It may be stored in clear.
type Sealed struct {
	Policy Policy `json:"policy"`
	// Until, unless it is zero, takes the place of the policy's PCR 7: see SealUntil.
	Until uint64 `json:"until,omitempty"`
	// The arguments of TPM2_Import.
	Public    []byte `json:"public"`
	Duplicate []byte `json:"duplicate"`
	Seed      []byte `json:"seed"`
}

// MaxSecret is the size in bytes of the largest secret that every TPM seals.
const MaxSecret = 128

// Seal needs no TPM.
func Seal(secret []byte, p Policy) (Sealed, error) { return SealUntil(secret, p, 0) }

// SealUntil seals to ANY value of PCR 7, for as long as the TPM's Clock is below until. With
// zero it is Seal.
func SealUntil(secret []byte, p Policy, until uint64) (Sealed, error) {
	if until != 0 {
		p.SecureBoot = nil
	}
	s, err := seal(secret, p, until)
	if err != nil {
		return Sealed{}, fmt.Errorf("cannot seal the key: %w", err)
	}
	return s, nil
}

func seal(secret []byte, p Policy, until uint64) (Sealed, error) {
	if len(secret) == 0 || len(secret) > MaxSecret {
		return Sealed{}, fmt.Errorf("it must have 1 to %d bytes", MaxSecret)
	}
	policy, err := p.digest(until)
	if err != nil {
		return Sealed{}, err
	}
	parent, err := parseStorageKey(p.TPM)
	if err != nil {
		return Sealed{}, err
	}
	blinding := make([]byte, sha256.Size)
	_, _ = rand.Read(blinding) // never fails
	unique := sha256.Sum256(slices.Concat(blinding, secret))
	public := tpm2.TPMTPublic{
		Type: tpm2.TPMAlgKeyedHash, NameAlg: tpm2.TPMAlgSHA256,
		// Without UserWithAuth, only the policy authorises.
		ObjectAttributes: tpm2.TPMAObject{NoDA: true, AdminWithPolicy: true},
		AuthPolicy:       tpm2.TPM2BDigest{Buffer: policy},
		Parameters:       tpm2.NewTPMUPublicParms(tpm2.TPMAlgKeyedHash, &tpm2.TPMSKeyedHashParms{Scheme: tpm2.TPMTKeyedHashScheme{Scheme: tpm2.TPMAlgNull}}),
		Unique:           tpm2.NewTPMUPublicID(tpm2.TPMAlgKeyedHash, &tpm2.TPM2BDigest{Buffer: unique[:]}),
	}
	name, err := tpm2.ObjectName(&public)
	if err != nil {
		return Sealed{}, err
	}
	sensitive := tpm2.TPMTSensitive{
		SensitiveType: tpm2.TPMAlgKeyedHash,
		SeedValue:     tpm2.TPM2BDigest{Buffer: blinding},
		Sensitive:     tpm2.NewTPMUSensitiveComposite(tpm2.TPMAlgKeyedHash, &tpm2.TPM2BSensitiveData{Buffer: secret}),
	}
	duplicate, seed, err := tpm2.CreateDuplicate(rand.Reader, parent, name.Buffer, tpm2.Marshal(sensitive))
	return Sealed{Policy: p, Until: until, Public: tpm2.Marshal(public), Duplicate: duplicate, Seed: seed}, err
}

// parseStorageKey accepts only a key of the template that TPM.storageKey uses. The bytes may
// come from the network, so they are compared and not decoded.
func parseStorageKey(data []byte) (tpm2.LabeledEncapsulationKey, error) {
	const coordinate = 32
	const field = 2 + coordinate // after its size
	invalid := errors.New("the TPM's storage key is invalid")
	if len(data) < 2*field {
		return nil, invalid
	}
	x, y := data[len(data)-field-coordinate:][:coordinate], data[len(data)-coordinate:]
	public := tpm2.ECCSRKTemplate
	public.Unique = tpm2.NewTPMUPublicID(tpm2.TPMAlgECC, &tpm2.TPMSECCPoint{X: tpm2.TPM2BECCParameter{Buffer: x}, Y: tpm2.TPM2BECCParameter{Buffer: y}})
	if !bytes.Equal(tpm2.Marshal(public), data) {
		return nil, invalid
	}
	return tpm2.ImportEncapsulationKey(&public)
}

// Unseal returns the secret if this boot satisfies its policy. signatures is Boot.Signatures.
func (t TPM) Unseal(s Sealed, signatures []byte) ([]byte, error) {
	parent, err := t.storageKey()
	if err != nil {
		return nil, err
	}
	defer t.flush(parent.Handle)
	// The salt keys the encryption of the response.
	const nonceSize = 16
	session, closeSession, err := tpm2.PolicySession(t, tpm2.TPMAlgSHA256, nonceSize,
		tpm2.Salted(parent.Handle, parent.public), tpm2.AESEncryption(128, tpm2.EncryptOut))
	if err != nil {
		return nil, fmt.Errorf("cannot start a session with the TPM: %w", err)
	}
	defer func() { _ = closeSession() }() // as with flush
	if err := t.satisfy(session.Handle(), s.Policy, signatures); err != nil {
		return nil, err
	}
	if s.Until != 0 {
		if err := before(s.Until).execute(t, session.Handle()); err != nil {
			return nil, err
		}
	}
	public := tpm2.BytesAs2B[tpm2.TPMTPublic](s.Public)
	imported, err := tpm2.Import{
		ParentHandle: parent.NamedHandle, ObjectPublic: public, Symmetric: tpm2.TPMTSymDef{Algorithm: tpm2.TPMAlgNull},
		Duplicate: tpm2.TPM2BPrivate{Buffer: s.Duplicate}, InSymSeed: tpm2.TPM2BEncryptedSecret{Buffer: s.Seed},
	}.Execute(t)
	if err != nil {
		return nil, fmt.Errorf("the TPM cannot read the sealed key: %w", err)
	}
	loaded, err := tpm2.Load{ParentHandle: parent.NamedHandle, InPrivate: imported.OutPrivate, InPublic: public}.Execute(t)
	if err != nil {
		return nil, fmt.Errorf("the TPM cannot load the sealed key: %w", err)
	}
	defer t.flush(loaded.ObjectHandle)
	unsealed, err := tpm2.Unseal{ItemHandle: tpm2.AuthHandle{Handle: loaded.ObjectHandle, Name: loaded.Name, Auth: session}}.Execute(t)
	if err != nil {
		return nil, fmt.Errorf("the TPM refuses to unseal the key: %w", err)
	}
	return unsealed.OutData.Buffer, nil
}

func (t TPM) satisfy(session tpm2.TPMHandle, p Policy, signatures []byte) error {
	if p.Key != nil {
		if err := t.authorize(session, p, signatures); err != nil {
			return err
		}
	}
	pcrs := p.pcrs()
	pcrs.PolicySession = session
	if _, err := pcrs.Execute(t); err != nil {
		return fmt.Errorf("the PCRs do not have the values that the key is sealed to, as after a kexec: %w", err)
	}
	return nil
}

// authorize proves that the policy's key has signed the present value of ImagePCR.
func (t TPM) authorize(session tpm2.TPMHandle, p Policy, signatures []byte) error {
	if _, err := (tpm2.PolicyPCR{PolicySession: session, Pcrs: selection(ImagePCR)}).Execute(t); err != nil {
		return fmt.Errorf("cannot use PCR %d: %w", ImagePCR, err)
	}
	approved, err := tpm2.PolicyGetDigest{PolicySession: session}.Execute(t)
	if err != nil {
		return fmt.Errorf("cannot use PCR %d: %w", ImagePCR, err)
	}
	signature, err := findSignature(signatures, p.Key, approved.PolicyDigest.Buffer)
	if err != nil {
		return err
	}
	signer, err := p.signer()
	if err != nil {
		return err
	}
	key, err := tpm2.LoadExternal{InPublic: tpm2.New2B(signer), Hierarchy: tpm2.TPMRHOwner}.Execute(t)
	if err != nil {
		return fmt.Errorf("the TPM cannot load the policy key: %w", err)
	}
	defer t.flush(key.ObjectHandle)
	signed := sha256.Sum256(approved.PolicyDigest.Buffer)
	verified, err := tpm2.VerifySignature{
		KeyHandle: key.ObjectHandle, Digest: tpm2.TPM2BDigest{Buffer: signed[:]},
		Signature: tpm2.TPMTSignature{SigAlg: tpm2.TPMAlgRSASSA, Signature: tpm2.NewTPMUSignature(tpm2.TPMAlgRSASSA,
			&tpm2.TPMSSignatureRSA{Hash: tpm2.TPMAlgSHA256, Sig: tpm2.TPM2BPublicKeyRSA{Buffer: signature}})},
	}.Execute(t)
	if err != nil {
		return fmt.Errorf("the signature of the boot image's policy is invalid: %w", err)
	}
	_, err = tpm2.PolicyAuthorize{PolicySession: session, ApprovedPolicy: approved.PolicyDigest, KeySign: key.Name, CheckTicket: verified.Validation}.Execute(t)
	if err != nil {
		return fmt.Errorf("the TPM refuses the boot image's policy: %w", err)
	}
	return nil
}

// findSignature reads the JSON that systemd-measure(1) writes.
func findSignature(text, key, policy []byte) ([]byte, error) {
	var banks struct {
		SHA256 []struct {
			Key       string `json:"pkfp"`
			Policy    string `json:"pol"`
			Signature []byte `json:"sig"`
		} `json:"sha256"`
	}
	if err := json.Unmarshal(text, &banks); err != nil {
		return nil, errors.New("the boot image has no signed policy")
	}
	fingerprint := sha256.Sum256(key)
	for _, entry := range banks.SHA256 {
		if entry.Key == hex.EncodeToString(fingerprint[:]) && entry.Policy == hex.EncodeToString(policy) {
			return entry.Signature, nil
		}
	}
	return nil, fmt.Errorf("the policy key has not signed this boot image (PCR %d)", ImagePCR)
}
