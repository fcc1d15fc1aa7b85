//go:build !client

// Package tpm seals a secret to a TPM 2.0 and to the state of the boot, and unseals it.
//
// Sealing is done in software for the TPM's public storage key, so it also works on another
// host, and the secret never crosses the TPM's bus in clear. Nothing is stored in the TPM, and
// no failure counts towards its lockout. Package sealed and the cluster's escrow use it. See
// docs/adr/0061-encrypted-state.md.
package tpm

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxtpm"
)

// The PCRs of the SHA-256 bank that a policy may depend on.
const (
	SecureBootPCR = 7  // whether Secure Boot is on, its keys, and those that verified this boot
	ImagePCR      = 11 // the sections of the boot image
	ArgumentsPCR  = 12 // what the image's stub took from outside: kernel arguments, addons, credentials
	// LatchPCR must be ZERO. init extends it before it runs anything that the release has not signed.
	LatchPCR = 15
)

// ErrNone says that the host has no TPM 2.0.
var ErrNone = errors.New("this host has no TPM 2.0, or its firmware has turned it off")

// A TPM is a connection to one. It is not for concurrent use.
type TPM struct{ transport.TPMCloser }

// Open connects to the host's TPM through the kernel's resource manager.
func Open() (TPM, error) {
	connection, err := linuxtpm.Open("/dev/tpmrm0")
	if errors.Is(err, fs.ErrNotExist) {
		return TPM{}, ErrNone
	}
	if err != nil {
		return TPM{}, fmt.Errorf("cannot open the TPM: %w", err)
	}
	return TPM{connection}, nil
}

// A storageKey is the primary key that the TPM derives from its owner's seed: the same each
// time, until the TPM is cleared.
type storageKey struct {
	tpm2.NamedHandle
	public tpm2.TPMTPublic
}

func (t TPM) storageKey() (storageKey, error) {
	created, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(t)
	if err != nil {
		return storageKey{}, fmt.Errorf("cannot create the TPM's storage key: %w; if the TPM has an owner's password, clear it in the firmware's setup", err)
	}
	public, err := created.OutPublic.Contents()
	if err != nil {
		t.flush(created.ObjectHandle)
		return storageKey{}, fmt.Errorf("cannot read the TPM's storage key: %w", err)
	}
	return storageKey{tpm2.NamedHandle{Handle: created.ObjectHandle, Name: created.Name}, *public}, nil
}

func (t TPM) flush(handle tpm2.TPMHandle) {
	_, _ = tpm2.FlushContext{FlushHandle: handle}.Execute(t) // the kernel flushes what is left at Close
}

func selection(pcrs ...uint) tpm2.TPMLPCRSelection {
	return tpm2.TPMLPCRSelection{PCRSelections: []tpm2.TPMSPCRSelection{{Hash: tpm2.TPMAlgSHA256, PCRSelect: tpm2.PCClientCompatible.PCRs(pcrs...)}}}
}

// ReadPCR returns a PCR of the SHA-256 bank.
func (t TPM) ReadPCR(index uint) ([]byte, error) {
	read, err := tpm2.PCRRead{PCRSelectionIn: selection(index)}.Execute(t)
	if err != nil {
		return nil, fmt.Errorf("cannot read PCR %d: %w", index, err)
	}
	if len(read.PCRValues.Digests) != 1 {
		return nil, errors.New("the TPM has no active SHA-256 bank of PCRs; turn it on in the firmware's setup")
	}
	return read.PCRValues.Digests[0].Buffer, nil
}

// A Boot is what the firmware and the boot image tell about themselves.
type Boot struct {
	SecureBoot bool
	// PolicyKey and Signatures are the image's .pcrpkey and .pcrsig. An unsigned image has none.
	PolicyKey, Signatures []byte
}

// Policy returns the policy that this boot satisfied before init extended LatchPCR, as will the
// boot of any release that is signed with the same key.
func (t TPM) Policy(b Boot) (Policy, error) {
	key, err := t.storageKey()
	if err != nil {
		return Policy{}, err
	}
	t.flush(key.Handle)
	p := Policy{TPM: tpm2.Marshal(key.public)}
	p.SecureBoot, err = t.ReadPCR(SecureBootPCR)
	if err != nil {
		return Policy{}, err
	}
	// Without Secure Boot the arguments are the owner's to change, and binding them protects nothing.
	if b.SecureBoot {
		p.Arguments, err = t.ReadPCR(ArgumentsPCR)
		if err != nil {
			return Policy{}, err
		}
	}
	if len(b.PolicyKey) == 0 {
		return p, nil
	}
	return p.WithKey(b.PolicyKey)
}
