package secureboot

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// maxDatabase bounds db, in bytes. Firmware stores variables of about 32 KiB.
const maxDatabase = 24 << 10

// KeyOptions may be zero: four new unencrypted keys, and a db that trusts nobody else.
type KeyOptions struct {
	Access
	Signers map[string]string // commands that hold keys, by the names PK, KEK, db and policy
	// VendorCAs are files with more entries for db: certificates in PEM or DER, or signature lists.
	VendorCAs []string
}

// KeyNames returns the names of the keys in a directory.
func KeyNames() []string { return []string{string(PK), string(KEK), string(DB), Policy} }

// A draft is a key directory that is not written yet.
type draft struct {
	KeyOptions
	dir   string
	now   time.Time
	files map[string][]byte
}

func newDraft(dir string, o KeyOptions) (*draft, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot create keys: %w", err)
	}
	if len(entries) > 0 {
		return nil, fmt.Errorf("cannot create keys in %s: it is not empty, and keys are never overwritten", dir)
	}
	return &draft{KeyOptions: o, dir: filepath.Clean(dir), now: time.Now().Truncate(time.Second), files: map[string][]byte{}}, nil
}

// Generate creates a key directory, whole or not at all. dir must be missing or empty.
func Generate(dir string, o KeyOptions) (*Keys, error) {
	d, err := newDraft(dir, o)
	if err != nil {
		return nil, err
	}
	vendors, err := readVendors(nil, o.VendorCAs)
	if err != nil {
		return nil, err
	}
	var above certifiedKey
	for _, variable := range []Variable{PK, KEK, DB} {
		key, err := d.addCertified(variable)
		if err != nil {
			return nil, err
		}
		database := databaseOf(key.certificate)
		switch variable {
		case PK:
			above = key
		case DB:
			database = append(database, vendors...)
		}
		d.files[string(variable)+".auth"], err = signUpdate(variable, database, d.now, above)
		if err != nil {
			return nil, err
		}
		above = key
	}
	policy, err := d.addKey(Policy)
	if err != nil {
		return nil, err
	}
	d.files[Policy+".pub"], err = publicPEM(policy.Public())
	if err != nil {
		return nil, err
	}
	return d.write()
}

// Rotate creates a key directory with a new db key and all else from k, of whose private keys it
// needs KEK's. Its db has the vendors' CAs of k and those of o. TransitionFile has k's key too.
func (k *Keys) Rotate(dir string, o KeyOptions) (*Keys, error) {
	d, err := newDraft(dir, o)
	if err != nil {
		return nil, err
	}
	previous, err := ReadUpdate(k.path("db.auth"))
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(previous.Database, func(e entry) bool { return bytes.Equal(e.data, k.db.Raw) })
	vendors, err := readVendors(others, o.VendorCAs)
	if err != nil {
		return nil, err
	}
	kek, err := k.certified(KEK)
	if err != nil {
		return nil, err
	}
	if err := d.inherit(k); err != nil {
		return nil, err
	}
	key, err := d.addCertified(DB)
	if err != nil {
		return nil, err
	}
	if bytes.Equal(key.certificate.RawSubjectPublicKeyInfo, k.db.RawSubjectPublicKeyInfo) {
		return nil, errors.New("cannot rotate db: the signer has the previous key")
	}
	// Firmware takes only a later update, so the transition cannot be enrolled again afterwards.
	at := slices.MaxFunc([]time.Time{d.now, previous.time.Add(time.Second)}, time.Time.Compare)
	database := slices.Concat(databaseOf(key.certificate), vendors)
	d.files[TransitionFile], err = signUpdate(DB, slices.Concat(database, databaseOf(k.db)), at, kek)
	if err != nil {
		return nil, err
	}
	d.files["db.auth"], err = signUpdate(DB, database, at.Add(time.Second), kek)
	if err != nil {
		return nil, err
	}
	return d.write()
}

// inherit copies the files that a rotation does not change. A private key may be offline.
func (d *draft) inherit(k *Keys) error {
	for _, name := range []string{"PK.key", "PK.crt", "PK.auth", "KEK.key", "KEK.crt", "KEK.auth", Policy + ".key", Policy + ".pub"} {
		data, err := readSmall(k.path(name))
		if errors.Is(err, fs.ErrNotExist) && strings.HasSuffix(name, ".key") {
			continue
		}
		if err != nil {
			return err
		}
		d.files[name] = data
	}
	return nil
}

func (d *draft) addKey(name string) (crypto.Signer, error) {
	key, file, err := d.newKey(filepath.Join(d.dir, name+".key"), d.Signers[name])
	if err != nil {
		return nil, fmt.Errorf("cannot create the %s key: %w", name, err)
	}
	d.files[name+".key"] = file
	return key, nil
}

func (d *draft) addCertified(variable Variable) (certifiedKey, error) {
	key, err := d.addKey(string(variable))
	if err != nil {
		return certifiedKey{}, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return certifiedKey{}, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: fmt.Sprintf("corebox %s %.4x", variable, sum256(public))},
		NotBefore: d.now, NotAfter: d.now.AddDate(20, 0, 0), // firmware ignores both
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return certifiedKey{}, fmt.Errorf("cannot create the %s certificate: %w", variable, err)
	}
	d.files[string(variable)+".crt"] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	certificate, err := x509.ParseCertificate(der)
	return certifiedKey{key, certificate}, err
}

func publicPEM(public crypto.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(public)
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), err
}

func (d *draft) write() (*Keys, error) {
	if err := d.store(); err != nil {
		return nil, fmt.Errorf("cannot create keys in %s: %w", d.dir, err)
	}
	return Open(d.dir, d.Access)
}

func (d *draft) store() error {
	parent := filepath.Dir(d.dir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(parent, ".keys-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(staging) }()
	for name, data := range d.files {
		mode := fs.FileMode(0o644)
		if strings.HasSuffix(name, ".key") {
			mode = 0o600
		}
		if err := atomicfile.Write(filepath.Join(staging, name), data, mode); err != nil {
			return err
		}
	}
	if err := syscall.Rename(staging, d.dir); err != nil { // unlike os.Rename, it replaces an empty directory
		return err
	}
	return atomicfile.SyncDir(parent)
}

// readVendors adds the entries of files to a database, each once.
func readVendors(database Database, files []string) (Database, error) {
	for _, file := range files {
		data, err := readSmall(file)
		if err != nil {
			return nil, err
		}
		entries := parseVendors(data)
		if len(entries) == 0 {
			return nil, fmt.Errorf("cannot use %s: it holds neither certificates, in PEM or DER, nor an EFI signature list", file)
		}
		for _, e := range entries {
			if !database.has(e.kind, e.data) {
				database = append(database, e)
			}
		}
	}
	if size := len(database.bytes()); size > maxDatabase {
		return nil, fmt.Errorf("cannot put %d bytes of vendors' CAs into db: the limit is %d", size, maxDatabase)
	}
	return database, nil
}

// parseVendors returns nothing unless all of data is usable.
func parseVendors(data []byte) (database Database) {
	const attributesSize = 4 // before the list in a copy from efivarfs
	for _, skip := range []int{0, attributesSize} {
		list, err := parseDatabase(data[min(skip, len(data)):])
		if err == nil {
			return list
		}
	}
	der := data
	if count := bytes.Count(data, []byte("-----BEGIN")); count > 0 {
		der, data = nil, withoutBOM(data)
		for range count {
			var block *pem.Block
			block, data = pem.Decode(data)
			if block == nil {
				return nil
			}
			der = append(der, block.Bytes...)
		}
	}
	certificates, _ := x509.ParseCertificates(der) // none after an error
	for _, certificate := range certificates {
		database = append(database, databaseOf(certificate)...)
	}
	return database
}
