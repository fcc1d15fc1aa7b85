// Package tpmtest runs swtpm for tests, and plays the firmware and the signer of releases.
package tpmtest

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A Host has a TPM, which keeps its seed from one boot to the next.
type Host struct {
	TPM tpm.TPM // valid from one Boot to the next

	t    testing.TB
	dir  string
	stop func()
}

// New returns a host that is switched off.
func New(t testing.TB) *Host {
	h := &Host{t: t, dir: t.TempDir(), stop: func() {}}
	t.Cleanup(func() { h.stop() })
	return h
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A Start is what a boot measures.
type Start struct {
	Firmware, Image, Arguments string
	SecureBoot                 bool
	Signer                     *Signer // of the image; may be nil
}

// Boot cuts the power, and starts the host again.
func (h *Host) Boot(s Start) tpm.Boot {
	h.t.Helper()
	h.stop()
	h.powerOn()
	h.Extend(tpm.SecureBootPCR, fmt.Sprint(s.Firmware, s.SecureBoot))
	h.Extend(tpm.ImagePCR, s.Image)
	if s.Arguments != "" {
		h.Extend(tpm.ArgumentsPCR, s.Arguments)
	}
	b := tpm.Boot{SecureBoot: s.SecureBoot}
	if s.Signer != nil {
		b.PolicyKey, b.Signatures = s.Signer.PEM, s.Signer.Sign(s.Image)
	}
	return b
}

func (h *Host) powerOn() {
	h.t.Helper()
	need.Programs(h.t, "swtpm")
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(h.t, err)
	ours, theirs := os.NewFile(uintptr(fds[0]), "tpm"), os.NewFile(uintptr(fds[1]), "tpm")
	connection, err := net.FileConn(ours)
	must(h.t, err)
	must(h.t, ours.Close())
	swtpm := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir=.", "--fd", "3", "--terminate", "--flags", "not-need-init,startup-clear")
	swtpm.Dir, swtpm.ExtraFiles, swtpm.Stderr = h.dir, []*os.File{theirs}, os.Stderr
	must(h.t, swtpm.Start())
	must(h.t, theirs.Close())
	h.TPM = tpm.TPM{TPMCloser: transport.FromReadWriteCloser(connection)}
	h.stop = func() {
		_ = swtpm.Process.Kill()
		_ = swtpm.Wait() // it was killed
		_ = connection.Close()
	}
}

// Extend measures a text.
func (h *Host) Extend(pcr uint, text string) {
	h.t.Helper()
	sum := sha256.Sum256([]byte(text))
	_, err := tpm2.PCRExtend{
		PCRHandle: tpm2.AuthHandle{Handle: tpm2.TPMHandle(pcr), Auth: tpm2.PasswordAuth(nil)},
		Digests:   tpm2.TPMLDigestValues{Digests: []tpm2.TPMTHA{{HashAlg: tpm2.TPMAlgSHA256, Digest: sum[:]}}},
	}.Execute(h.TPM)
	must(h.t, err)
}

// Latch does what init does before it uses STATE.
func (h *Host) Latch() {
	h.t.Helper()
	must(h.t, handover.Latch(transport.ToReadWriter(h.TPM)))
}

// A Signer has a policy key.
type Signer struct {
	PEM []byte // the public key

	t   testing.TB
	key *rsa.PrivateKey
}

// NewSigner generates a key.
func NewSigner(t testing.TB) *Signer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	must(t, err)
	return &Signer{PEM: pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), t: t, key: key}
}

// Sign returns the .pcrsig of an image.
func (s *Signer) Sign(image string) []byte {
	s.t.Helper()
	zero, measured := make([]byte, sha256.Size), sha256.Sum256([]byte(image))
	pcr := sha256.Sum256(slices.Concat(zero, measured[:]))
	values := sha256.Sum256(pcr[:])
	const policyPCR11 = "\x00\x00\x01\x7f" + "\x00\x00\x00\x01" + "\x00\x0b" + "\x03\x00\x08\x00"
	policy := sha256.Sum256(slices.Concat(zero, []byte(policyPCR11), values[:]))
	signed := sha256.Sum256(policy[:])
	signature, err := rsa.SignPKCS1v15(nil, s.key, crypto.SHA256, signed[:])
	must(s.t, err)
	fingerprint := sha256.Sum256(x509.MarshalPKCS1PublicKey(&s.key.PublicKey))
	return fmt.Appendf(nil, `{"sha256":[{"pcrs":[11],"pkfp":"%x","pol":"%x","sig":%q}]}`, fingerprint, policy, base64.StdEncoding.EncodeToString(signature))
}
