package secureboot_test

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func read(t testing.TB, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return data
}

func write(t testing.TB, data []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	return file
}

func run(t testing.TB, program string, args ...string) string {
	t.Helper()
	output, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, output)
	}
	return string(output)
}

// An owner has a key directory.
type owner struct {
	*secureboot.Keys
	t   testing.TB
	dir string
}

func newOwner(t testing.TB, o secureboot.KeyOptions) owner {
	t.Helper()
	dir := t.TempDir()
	keys, err := secureboot.Generate(dir, o)
	require.NoError(t, err)
	return owner{keys, t, dir}
}

func (o owner) file(name string) string { return filepath.Join(o.dir, name) }

func (o owner) update(name string) secureboot.Update {
	o.t.Helper()
	update, err := secureboot.ReadUpdate(o.file(name))
	require.NoError(o.t, err)
	return update
}

func (o owner) firmware() secureboot.Firmware {
	return secureboot.Firmware{Enforcing: true, DB: o.update("db.auth").Database}
}

func (o owner) certificate(name string) *x509.Certificate {
	o.t.Helper()
	block, _ := pem.Decode(read(o.t, o.dir, name+".crt"))
	certificate, err := x509.ParseCertificate(block.Bytes)
	require.NoError(o.t, err)
	return certificate
}

func (o owner) sign(program []byte) []byte {
	o.t.Helper()
	signed, err := o.SignProgram(program)
	require.NoError(o.t, err)
	return signed
}

// sbverify is the judge of our signatures.
func (o owner) sbverify(program []byte) error {
	need.Programs(o.t, "sbverify")
	return exec.Command("sbverify", "--cert", o.file("db.crt"), write(o.t, program)).Run()
}

func newRelease(t testing.TB) disktest.Release {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, "1.0"))
	r, err := disktest.ReadSlot(dir)
	require.NoError(t, err)
	return r
}
