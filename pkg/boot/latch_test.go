package boot

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/google/go-tpm/tpm2/transport"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

type keptOpen struct{ io.ReadWriter }

func (keptOpen) Close() error { return nil }

func TestLatchClosesTheSeal(t *testing.T) {
	host := tpmtest.New(t)
	started := host.Boot(tpmtest.Start{})
	policy, err := host.TPM.Policy(started)
	if err != nil {
		t.Fatal(err)
	}
	seal, err := tpm.Seal([]byte("key"), policy)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := host.TPM.Unseal(seal, nil); err != nil {
		t.Fatalf("before the latch: %v", err)
	}
	b := boot{console: new(console), line: commandLine{signed: true}}
	b.firmware.openTPM = func() (io.ReadWriteCloser, error) { return keptOpen{transport.ToReadWriter(host.TPM)}, nil }
	// A plain STATE: the latch must come before that is mounted.
	if encrypted, err := b.openEncrypted(b.slot.data, t.TempDir()+"/absent"); encrypted || err != nil {
		t.Fatalf("encrypted: %t, %v", encrypted, err)
	}
	if _, err := host.TPM.Unseal(seal, nil); err == nil {
		t.Error("the TPM unseals after the latch")
	}
	b.firmware.openTPM = func() (io.ReadWriteCloser, error) { return nil, unix.EIO }
	require.NoError(t, b.latch(), "one latch is enough")
}

func TestWhichBootsEndWithTheSealOpen(t *testing.T) {
	for _, c := range []struct {
		name           string
		signed, rescue bool
		tpm, variable  error
		ends           bool
	}{
		{name: "signed, no TPM", signed: true, tpm: unix.ENOENT, variable: unix.ENOENT},
		{name: "signed, the TPM is hidden from Linux", signed: true, tpm: unix.ENOENT, ends: true},
		{name: "signed, no TPM and no variables", signed: true, tpm: unix.ENOENT, variable: unix.EIO, ends: true},
		{name: "signed, the TPM fails", signed: true, tpm: unix.EIO, variable: unix.ENOENT, ends: true},
		{name: "signed, the rescue entry", signed: true, rescue: true, tpm: unix.EIO},
		{name: "signed, the rescue entry with a hidden TPM", signed: true, rescue: true, tpm: unix.ENOENT},
		{name: "unsigned, the TPM fails", tpm: unix.EIO},
		{name: "unsigned, the TPM is hidden", tpm: unix.ENOENT},
	} {
		b := boot{console: new(console), line: commandLine{signed: c.signed}, options: Options{Rescue: c.rescue}}
		b.firmware.openTPM = func() (io.ReadWriteCloser, error) { return nil, c.tpm }
		b.firmware.variable = func(string) ([]byte, error) { return nil, c.variable }
		err := b.latch()
		if ends := errors.Is(err, errSealOpen); ends != c.ends || ends != (err != nil) {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}

func TestAnUnsignedBootWithoutATPMReportsNoProblem(t *testing.T) {
	log, err := os.Create(t.TempDir() + "/kmsg")
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	b := boot{console: &console{kmsg: log}}
	b.firmware.openTPM = func() (io.ReadWriteCloser, error) { return nil, unix.ENOENT }
	b.firmware.variable = func(string) ([]byte, error) { return nil, nil }
	require.NoError(t, b.latch())
	said, err := os.ReadFile(log.Name())
	require.NoError(t, err)
	require.Empty(t, string(said))
}
