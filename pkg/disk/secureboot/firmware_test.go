package secureboot_test

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func (o owner) private(name string) crypto.Signer {
	o.t.Helper()
	block, _ := pem.Decode(read(o.t, o.dir, name+".key"))
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	require.NoError(o.t, err)
	return key.(crypto.Signer)
}

func TestSbverifyAcceptsOurSignatures(t *testing.T) {
	o := newOwner(t, secureboot.KeyOptions{})
	for extra := range 9 { // every amount of padding
		program := append(disktest.Program("loader"), bytes.Repeat([]byte{7}, extra)...)
		signed := o.sign(program)
		require.NoError(t, o.sbverify(signed))
		if !bytes.Equal(o.sign(program), signed) || !bytes.Equal(o.sign(signed), signed) {
			t.Error("signing again gives other bytes")
		}
		signed[2000] ^= 1
		if o.sbverify(signed) == nil {
			t.Error("sbverify accepts a modified program")
		}
	}
}

func TestFirmwareDecision(t *testing.T) {
	need.Programs(t, "sbsign")
	o := newOwner(t, secureboot.KeyOptions{})
	entry := secureboot.Entry
	own, other := o.certificate("db"), o.certificate("KEK")
	ownDB, otherDB := entry(secureboot.KindX509, own.Raw), entry(secureboot.KindX509, other.Raw)
	plain := disktest.Program("loader")
	signed := o.sign(plain)
	digest, err := secureboot.Digest(plain)
	require.NoError(t, err)
	hash, ownHash := entry(secureboot.KindSHA256, digest), sha256.Sum256(own.RawTBSCertificate)
	revokedByHash := entry(secureboot.KindX509SHA256, append(ownHash[:], make([]byte, 16)...))

	signAs := func(issuer *x509.Certificate, issuerKey crypto.Signer) []byte {
		key := o.private("policy")
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{Subject: pkix.Name{CommonName: "leaf"}}, issuer, key.Public(), issuerKey)
		require.NoError(t, err)
		leaf, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		program, err := secureboot.SignWith(plain, key, leaf)
		require.NoError(t, err)
		return program
	}
	byLeaf := signAs(own, o.private("db"))
	byNamesake := signAs(&x509.Certificate{RawSubject: own.RawSubject}, o.private("PK"))
	sbsign := func(program []byte, name string) []byte {
		out := filepath.Join(t.TempDir(), "out")
		require.NoError(t, exec.Command("sbsign", "--key", o.file(name+".key"), "--cert", o.file(name+".crt"), "--output", out, write(t, program)).Run())
		return read(t, out)
	}
	twice := sbsign(signed, "KEK")
	damagedTable := bytes.Clone(signed)
	clear(damagedTable[len(plain):])

	for name, test := range map[string]struct {
		program []byte
		db, dbx secureboot.Database
		refusal string
	}{
		"signed":                  {signed, ownDB, otherDB, ""},
		"by sbsign":               {sbsign(plain, "db"), ownDB, nil, ""},
		"by an issued key":        {byLeaf, ownDB, nil, ""},
		"by the second signature": {twice, otherDB, nil, ""},
		"by the first signature":  {twice, ownDB, nil, ""},
		"allowed by hash":         {plain, hash, nil, ""},
		"unsigned":                {plain, ownDB, nil, "not signed"},
		"another key":             {signed, otherDB, nil, "is not in db"},
		"an issuer's name only":   {byNamesake, ownDB, nil, "is not in db"},
		"empty db":                {signed, nil, nil, "is not in db"},
		"revoked hash":            {signed, slices.Concat(ownDB, hash), hash, "its hash is in dbx"},
		"revoked certificate":     {signed, ownDB, ownDB, "dbx revokes"},
		"revoked by its hash":     {signed, ownDB, revokedByHash, "dbx revokes"},
		"revoked issuer":          {byLeaf, ownDB, ownDB, "dbx revokes"},
		"issuer revoked by hash":  {byLeaf, ownDB, revokedByHash, "is not in db"},
		"one signature revoked":   {twice, ownDB, otherDB, "dbx revokes"},
		"damaged signatures":      {damagedTable, hash, nil, "certificate table is damaged"},
		"truncated":               {signed[:len(signed)-8], ownDB, nil, "not at the end"},
		"extended":                {append(bytes.Clone(signed), 0), ownDB, nil, "not at the end"},
		"text":                    {[]byte("hello"), ownDB, nil, "not an EFI program"},
	} {
		t.Run(name, func(t *testing.T) {
			err := secureboot.Firmware{DB: test.db, DBX: test.dbx}.Check(disktest.Section(test.program))
			if test.refusal == "" {
				require.NoError(t, err)
				return
			}
			wantError(t, err, test.refusal)
			if !errors.Is(err, secureboot.ErrRefused) {
				t.Error("the error does not wrap ErrRefused")
			}
		})
	}
}

func TestEveryModifiedByteIsRefused(t *testing.T) {
	need.Long(t)
	const checksumAt = 64 + 4 + 20 + 64
	o := newOwner(t, secureboot.KeyOptions{})
	plain := disktest.Program("loader")
	signed, firmware := o.sign(plain), o.firmware()
	for i := range plain {
		signed[i] ^= 0x10
		accepted := firmware.Check(disktest.Section(signed)) == nil
		signed[i] ^= 0x10
		if accepted != (i >= checksumAt && i < checksumAt+4) {
			t.Fatalf("with byte %d changed, accepted is %v", i, accepted)
		}
	}
	signed[len(signed)-20] ^= 1
	wantError(t, firmware.Check(disktest.Section(signed)), "its signature is invalid")
}

func TestReadFirmware(t *testing.T) {
	const global, security = "-8be4df61-93ca-11d2-aa0d-00e098032b8c", "-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	variable := func(data ...byte) *fstest.MapFile { return &fstest.MapFile{Data: append([]byte{7, 0, 0, 0}, data...)} }
	list := secureboot.Entry(secureboot.KindSHA256, make([]byte, 32))
	vars := fstest.MapFS{"SecureBoot" + global: variable(1), "SetupMode" + global: variable(0), "dbx" + security: variable(list.Bytes()...), "db" + security: {}}
	f, err := secureboot.ReadFirmware(vars)
	if err != nil || !f.Enforcing || f.SetupMode || len(f.DBX) != 1 || len(f.DB) != 0 {
		t.Errorf("%+v, %v", f, err)
	}
	vars["db"+security] = variable(1, 2, 3)
	_, err = secureboot.ReadFirmware(vars)
	wantError(t, err, "variable db")
	f, err = secureboot.ReadFirmware(fstest.MapFS{})
	if err != nil || f.Enforcing {
		t.Errorf("without variables: %+v, %v", f, err)
	}
}

func FuzzInput(f *testing.F) {
	o := newOwner(f, secureboot.KeyOptions{})
	firmware := o.firmware()
	f.Add(o.sign(disktest.Program("loader")))
	f.Add(newRelease(f).UKI)
	f.Add(read(f, o.file("db.auth")))
	f.Add(read(f, o.file("db.crt")))
	f.Add(firmware.DB.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		if firmware.Check(disktest.Section(data)) == nil && secureboot.Signer(disktest.Section(data)) == "" {
			t.Error("accepted without a signature")
		}
		_, _ = secureboot.ParseUpdate(data)
		_ = secureboot.ParseVendors(data).Names()
	})
}
