package secureboot_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/testbed/signertest"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestExternalSigner(t *testing.T) {
	command := signertest.Key(t, signertest.RSA)
	o := newOwner(t, secureboot.KeyOptions{Signers: map[string]string{"db": command, "policy": command}})
	if bytes.Contains(read(t, o.file("db.key")), []byte("PRIVATE")) {
		t.Fatal("the private key is in the directory")
	}
	signed, err := o.SignUKI(newRelease(t).UKI, secureboot.SignOptions{})
	require.NoError(t, err)
	require.NoError(t, o.sbverify(signed))
	_, err = o.Rotate(t.TempDir(), secureboot.KeyOptions{Signers: map[string]string{"db": command}})
	wantError(t, err, "the previous key")

	dir := filepath.Join(t.TempDir(), "keys")
	_, err = secureboot.Generate(dir, secureboot.KeyOptions{Signers: map[string]string{"KEK": signertest.Key(t, signertest.ECDSA)}})
	wantError(t, err, "must be RSA")
	if _, err := os.Stat(dir); err == nil {
		t.Error("a failure left a key directory")
	}
}

func TestKeyDirectory(t *testing.T) {
	o := newOwner(t, secureboot.KeyOptions{})
	_, err := secureboot.Generate(o.dir, secureboot.KeyOptions{})
	wantError(t, err, "never overwritten")
	require.NoError(t, os.Rename(o.file("PK.key"), o.file("db.key")))
	wantError(t, o.Unlock(), "does not belong")
	require.NoError(t, os.Rename(o.file("KEK.auth"), o.file("db.auth")))
	_, err = o.EnrollmentFiles()
	wantError(t, err, "KEK.auth")
	require.NoError(t, os.Link(o.file("db.auth"), o.file("KEK.auth")))
	_, err = o.EnrollmentFiles()
	wantError(t, err, "does not list db.crt")
}

func TestVendorCAs(t *testing.T) {
	vendor := newOwner(t, secureboot.KeyOptions{})
	text, list := read(t, vendor.file("db.crt")), vendor.firmware().DB.Bytes()
	for name, data := range map[string][]byte{
		"PEM": text, "DER": vendor.certificate("db").Raw, "list": list, "efivarfs": binary.LittleEndian.AppendUint32(nil, 0x27),
		"Windows": append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...),
	} {
		if name == "efivarfs" {
			data = append(data, list...)
		}
		if got := secureboot.ParseVendors(data).Names(); !slices.Equal(got, []string{vendor.Name()}) {
			t.Errorf("%s: %q", name, got)
		}
	}
	for _, data := range [][]byte{nil, []byte("<html>"), list[:len(list)-1], slices.Concat(text, text[:100]), read(t, vendor.file("db.key"))} {
		_, err := secureboot.Generate(t.TempDir(), secureboot.KeyOptions{VendorCAs: []string{write(t, data)}})
		wantError(t, err, "neither certificates")
	}
	o := newOwner(t, secureboot.KeyOptions{VendorCAs: []string{write(t, text), write(t, list)}})
	if got := o.firmware().DB.Names(); !slices.Equal(got, []string{o.Name(), vendor.Name()}) {
		t.Errorf("db has %q", got)
	}
}

func TestRotationNeverLocksOut(t *testing.T) {
	option := secureboot.Entry(secureboot.KindSHA256, make([]byte, 32))
	old := newOwner(t, secureboot.KeyOptions{VendorCAs: []string{write(t, option.Bytes())}})
	require.NoError(t, os.Remove(old.file("PK.key"))) // offline
	next := owner{t: t, dir: t.TempDir()}
	var err error
	next.Keys, err = old.Rotate(next.dir, secureboot.KeyOptions{})
	require.NoError(t, err)
	if !bytes.Equal(read(t, old.file("policy.pub")), read(t, next.file("policy.pub"))) {
		t.Error("the policy key has changed, so no TPM would unseal")
	}
	before, transition, after := old.update("db.auth"), next.update(secureboot.TransitionFile), next.update("db.auth")
	if !bytes.HasSuffix(after.Database.Bytes(), option.Bytes()) {
		t.Error("the vendor's entry is lost")
	}
	if !before.Time().Before(transition.Time()) || !transition.Time().Before(after.Time()) {
		t.Error("firmware would refuse the order of the updates")
	}
	program := func(name string, o owner) secureboot.Program {
		return secureboot.Program{Name: name, Data: disktest.Section(o.sign(disktest.Program(name)))}
	}
	mixed := []secureboot.Program{program("running", next), program("fallback", old)}
	_, err = old.firmware().PlanEnrollment([]secureboot.Update{transition}, mixed, true)
	require.NoError(t, err)
	_, err = old.firmware().PlanEnrollment([]secureboot.Update{after}, mixed, true)
	wantError(t, err, "fallback would not boot")
	_, err = old.firmware().PlanEnrollment([]secureboot.Update{after}, mixed[:1], true)
	require.NoError(t, err)
}

func TestFirstEnrollment(t *testing.T) {
	o, setup := newOwner(t, secureboot.KeyOptions{}), secureboot.Firmware{SetupMode: true}
	all := []secureboot.Update{o.update("PK.auth"), o.update("db.auth"), o.update("KEK.auth")}
	signed := []secureboot.Program{{Name: "loader", Data: disktest.Section(o.sign(disktest.Program("loader")))}}
	plan, err := setup.PlanEnrollment(all, signed, false)
	if err != nil || len(plan) != 3 || plan[0].Variable != secureboot.DB || plan[2].Variable != secureboot.PK {
		t.Errorf("%v, %v", plan, err)
	}
	_, err = setup.PlanEnrollment(all, signed, true)
	if !errors.Is(err, secureboot.ErrNoVendor) {
		t.Errorf("without a vendor: %v", err)
	}
	_, err = setup.PlanEnrollment(all[:1], signed, false)
	wantError(t, err, "is not in db")
	_, err = setup.PlanEnrollment(all, []secureboot.Program{{Name: "loader", Data: disktest.Section(disktest.Program("loader"))}}, false)
	wantError(t, err, "not signed")
	_, err = setup.PlanEnrollment(append(all, all[1]), signed, false)
	wantError(t, err, "more than one")
}

// The directory protects them too, but a copy of a file keeps only its own mode.
func TestOnlyTheOwnerCanReadPrivateKeys(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "keys")
	_, err := secureboot.Generate(dir, secureboot.KeyOptions{})
	require.NoError(t, err)
	for name, private := range map[string]bool{".": true, "PK.key": true, "KEK.key": true, "db.key": true, "db.crt": false} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		if (info.Mode().Perm()&0o077 == 0) != private {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}
