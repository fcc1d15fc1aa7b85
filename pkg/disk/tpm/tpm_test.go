package tpm_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

const secret = "the key of a volume"

func seal(t testing.TB, h *tpmtest.Host, start tpmtest.Start) tpm.Sealed {
	t.Helper()
	b := h.Boot(start)
	h.Latch() // a running node seals too
	p, err := h.TPM.Policy(b)
	if err != nil {
		t.Fatal(err)
	}
	s, err := tpm.Seal([]byte(secret), p)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestWhichBootsUnseal(t *testing.T) {
	owner, stranger := tpmtest.NewSigner(t), tpmtest.NewSigner(t)
	h := tpmtest.New(t)
	signed := seal(t, h, tpmtest.Start{Image: "1", SecureBoot: true, Signer: owner})
	unsigned := seal(t, h, tpmtest.Start{Image: "1"})
	for name, c := range map[string]struct {
		sealed tpm.Sealed
		start  tpmtest.Start
		change string // "" if it unseals
	}{
		"the same release":   {signed, tpmtest.Start{Image: "1", SecureBoot: true, Signer: owner}, ""},
		"an update":          {signed, tpmtest.Start{Image: "2", SecureBoot: true, Signer: owner}, ""},
		"another signer":     {signed, tpmtest.Start{Image: "1", SecureBoot: true, Signer: stranger}, "another policy key"},
		"no signature":       {signed, tpmtest.Start{Image: "1", SecureBoot: true}, "not signed"},
		"Secure Boot off":    {signed, tpmtest.Start{Image: "1", Signer: owner}, "turned off"},
		"a new dbx":          {signed, tpmtest.Start{Firmware: "2", Image: "1", SecureBoot: true, Signer: owner}, "PCR 7"},
		"SMBIOS arguments":   {signed, tpmtest.Start{Image: "1", Arguments: "systemd.debug_shell", SecureBoot: true, Signer: owner}, "PCR 12"},
		"unsigned: update":   {unsigned, tpmtest.Start{Image: "2", Arguments: "quiet"}, ""},
		"unsigned: signed":   {unsigned, tpmtest.Start{Image: "2", Signer: owner}, ""},
		"unsigned: firmware": {unsigned, tpmtest.Start{Firmware: "2", Image: "1"}, "PCR 7"},
		"unsigned: enrolled": {unsigned, tpmtest.Start{Image: "1", SecureBoot: true}, "turned on"},
	} {
		b := h.Boot(c.start)
		got, err := h.TPM.Unseal(c.sealed, b.Signatures)
		if opened := string(got) == secret; opened != (c.change == "") {
			t.Errorf("%s: unsealed %q, %v", name, got, err)
		}
		if got := unsealWithoutPolicy(t, h.TPM, c.sealed); got != nil {
			t.Errorf("%s: the empty password unseals %q", name, got)
		}
		now, err := h.TPM.Policy(b)
		changes := strings.Join(c.sealed.Policy.Changes(now), "; ")
		if err != nil || !strings.Contains(changes, c.change) || (changes == "") != (c.change == "") {
			t.Errorf("%s: the changes are %q (%v), want %q", name, changes, err, c.change)
		}
		h.Latch()
		if got, err := h.TPM.Unseal(c.sealed, b.Signatures); err == nil {
			t.Errorf("%s: unsealed %q after the latch", name, got)
		}
	}
}

// unsealWithoutPolicy loads a sealed object, as anybody can, and authorises with the empty password.
func unsealWithoutPolicy(t *testing.T, device tpm.TPM, s tpm.Sealed) []byte {
	t.Helper()
	primary, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(device)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = tpm2.FlushContext{FlushHandle: primary.ObjectHandle}.Execute(device) }()
	parent, public := tpm2.NamedHandle{Handle: primary.ObjectHandle, Name: primary.Name}, tpm2.BytesAs2B[tpm2.TPMTPublic](s.Public)
	imported, err := tpm2.Import{
		ParentHandle: parent, ObjectPublic: public, Symmetric: tpm2.TPMTSymDef{Algorithm: tpm2.TPMAlgNull},
		Duplicate: tpm2.TPM2BPrivate{Buffer: s.Duplicate}, InSymSeed: tpm2.TPM2BEncryptedSecret{Buffer: s.Seed},
	}.Execute(device)
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := tpm2.Load{ParentHandle: parent, InPrivate: imported.OutPrivate, InPublic: public}.Execute(device)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = tpm2.FlushContext{FlushHandle: loaded.ObjectHandle}.Execute(device) }()
	unsealed, err := tpm2.Unseal{ItemHandle: tpm2.NamedHandle{Handle: loaded.ObjectHandle, Name: loaded.Name}}.Execute(device)
	if err != nil {
		return nil
	}
	return unsealed.OutData.Buffer
}

func TestTheTPMEndsASealWithoutPCR7(t *testing.T) {
	h := tpmtest.New(t)
	p := seal(t, h, tpmtest.Start{}).Policy
	h.Boot(tpmtest.Start{Firmware: "2"})
	clock, err := h.TPM.Clock()
	if err != nil {
		t.Fatal(err)
	}
	const hour = 3_600_000
	valid, _ := tpm.SealUntil([]byte(secret), p, clock+hour)
	expired, _ := tpm.SealUntil([]byte(secret), p, max(clock, 1))
	extended := expired
	extended.Until = valid.Until
	for name, c := range map[string]struct {
		sealed tpm.Sealed
		opens  bool
	}{"valid": {valid, true}, "expired": {expired, false}, "with an edited end": {extended, false}} {
		if got, err := h.TPM.Unseal(c.sealed, nil); (string(got) == secret) != c.opens {
			t.Errorf("%s: unsealed %q, %v", name, got, err)
		}
	}
	h.Latch()
	if got, err := h.TPM.Unseal(valid, nil); err == nil {
		t.Errorf("unsealed %q after the latch", got)
	}
	p.SecureBoot = nil
	if _, err := tpm.Seal([]byte(secret), p); err == nil {
		t.Error("a policy from the network can leave PCR 7 out")
	}
}

// The TPM enforces the policy: neither the stored copy of it nor the JSON of the signatures does.
func TestEditedPolicyDoesNotUnseal(t *testing.T) {
	owner, stranger := tpmtest.NewSigner(t), tpmtest.NewSigner(t)
	h := tpmtest.New(t)
	s := seal(t, h, tpmtest.Start{Image: "1", SecureBoot: true, Signer: owner})
	for name, start := range map[string]tpmtest.Start{
		"signer":    {Image: "1", SecureBoot: true, Signer: stranger},
		"unsigned":  {Image: "1", SecureBoot: true},
		"firmware":  {Firmware: "2", Image: "1", SecureBoot: true, Signer: owner},
		"arguments": {Image: "1", Arguments: "x", SecureBoot: true, Signer: owner},
	} {
		b := h.Boot(start)
		edited := s
		edited.Policy, _ = h.TPM.Policy(b)
		if _, err := h.TPM.Unseal(edited, b.Signatures); err == nil || !strings.Contains(err.Error(), "refuses to unseal") {
			t.Errorf("%s: %v", name, err)
		}
	}
	h.Boot(tpmtest.Start{Image: "modified", SecureBoot: true})
	if _, err := h.TPM.Unseal(s, owner.Sign("1")); err == nil || !strings.Contains(err.Error(), "has not signed") {
		t.Errorf("a modified image: %v", err)
	}
	own, _, _ := bytes.Cut(owner.Sign("modified"), []byte(`"sig"`))
	_, other, _ := bytes.Cut(owner.Sign("1"), []byte(`"sig"`))
	if _, err := h.TPM.Unseal(s, []byte(string(own)+`"sig"`+string(other))); err == nil || !strings.Contains(err.Error(), "is invalid") {
		t.Errorf("another image's signature: %v", err)
	}
}

func TestAnotherTPM(t *testing.T) {
	s := seal(t, tpmtest.New(t), tpmtest.Start{})
	other := tpmtest.New(t)
	other.Boot(tpmtest.Start{})
	if got, err := other.TPM.Unseal(s, nil); err == nil {
		t.Errorf("unsealed %q", got)
	}
}

// A bus records what the host and the TPM send.
type bus struct {
	transport.TPMCloser
	seen []byte
}

func (b *bus) Send(command []byte) ([]byte, error) {
	response, err := b.TPMCloser.Send(command)
	b.seen = append(append(b.seen, command...), response...)
	return response, err
}

// Each Boot is a power cut, of which three lock a TPM out if its objects count failures.
func TestSecretStaysOffTheBusAndOutlastsPowerCuts(t *testing.T) {
	h := tpmtest.New(t)
	s := seal(t, h, tpmtest.Start{})
	for range 6 {
		h.Boot(tpmtest.Start{})
		recorded := &bus{TPMCloser: h.TPM}
		got, err := tpm.TPM{TPMCloser: recorded}.Unseal(s, nil)
		if string(got) != secret || bytes.Contains(recorded.seen, got) {
			t.Fatalf("unsealed %q, %v; on the bus: %t", got, err, bytes.Contains(recorded.seen, got))
		}
	}
}

// A TPM has room for three sessions and three objects.
func TestUnsealingLeavesNothingInTheTPM(t *testing.T) {
	h := tpmtest.New(t)
	s := seal(t, h, tpmtest.Start{})
	h.Boot(tpmtest.Start{})
	for range 6 {
		_, err := tpm.TPM{TPMCloser: h.TPM}.Unseal(s, nil)
		require.NoError(t, err)
	}
}

// FuzzSeal has the policies that a replica gets from the network.
func FuzzSeal(f *testing.F) {
	valid, _ := json.Marshal(seal(f, tpmtest.New(f), tpmtest.Start{SecureBoot: true, Signer: tpmtest.NewSigner(f)}).Policy)
	f.Add(valid)
	f.Add([]byte(`{"tpm":"AAAA","pcr7":"","pcr12":"","key":""}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var p tpm.Policy
		if json.Unmarshal(text, &p) != nil {
			return
		}
		s, err := tpm.Seal([]byte(secret), p)
		if err == nil && bytes.Contains(s.Duplicate, []byte(secret)) {
			t.Error("the secret is in clear")
		}
	})
}
