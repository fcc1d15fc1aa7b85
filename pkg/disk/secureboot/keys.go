package secureboot

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// A key directory has NAME.key, NAME.crt and NAME.auth for PK, KEK and db, and these.
const (
	// Policy names the key that signs the values of PCR 11: policy.key and policy.pub.
	Policy = "policy"
	// TransitionFile is the db of a rotation, with the new certificate and the previous one.
	TransitionFile = "db-transition.auth"
	// EnrollmentDir is where systemd-boot finds the keys to enroll, on the ESP.
	EnrollmentDir = "loader/keys/auto"
)

// Keys are an owner's key directory. A private key is unlocked when it is first needed, so those
// of PK and KEK can stay offline. Keys are not safe for concurrent use.
type Keys struct {
	dir      string
	access   Access
	db       *x509.Certificate
	policy   *rsa.PublicKey
	unlocked map[string]crypto.Signer
}

// Open reads the public part of a key directory.
func Open(dir string, access Access) (*Keys, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot find Secure Boot keys in %s: 'updatectl secure-boot keygen' creates them", dir)
	}
	k := &Keys{dir: dir, access: access, unlocked: map[string]crypto.Signer{}}
	var err error
	k.db, err = k.certificate(DB)
	if err != nil {
		return nil, err
	}
	block, err := readPEM(k.path(Policy + ".pub"))
	if err != nil {
		return nil, err
	}
	public, _ := x509.ParsePKIXPublicKey(block.Bytes) // nil is not RSA either
	k.policy, _ = public.(*rsa.PublicKey)
	if k.policy == nil {
		return nil, fmt.Errorf("cannot use %s: it is not an RSA public key", k.path(Policy+".pub"))
	}
	return k, nil
}

func (k *Keys) path(name string) string { return filepath.Join(k.dir, name) }

// Name is the common name of the certificate that signs programs.
func (k *Keys) Name() string { return k.db.Subject.CommonName }

func (k *Keys) certificate(variable Variable) (*x509.Certificate, error) {
	file := k.path(string(variable) + ".crt")
	block, err := readPEM(file)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil || certificate.PublicKeyAlgorithm != x509.RSA {
		return nil, fmt.Errorf("cannot use %s: it is not the certificate of an RSA key", file)
	}
	return certificate, nil
}

func (k *Keys) private(name string, public *rsa.PublicKey) (crypto.Signer, error) {
	if key := k.unlocked[name]; key != nil {
		return key, nil
	}
	key, err := k.access.unlock(k.path(name+".key"), public)
	if err != nil {
		return nil, err
	}
	k.unlocked[name] = key
	return key, nil
}

func (k *Keys) certified(variable Variable) (certifiedKey, error) {
	certificate, err := k.certificate(variable)
	if err != nil {
		return certifiedKey{}, err
	}
	key, err := k.private(string(variable), certificate.PublicKey.(*rsa.PublicKey))
	return certifiedKey{key, certificate}, err
}

// Unlock asks for what signing will need, so that slow work does not end at a prompt.
func (k *Keys) Unlock() error {
	if _, err := k.certified(DB); err != nil {
		return err
	}
	_, err := k.private(Policy, k.policy)
	return err
}

// SignProgram signs a bootloader or another EFI program, in place of any signature that it has.
// The same input always gives the same bytes.
func (k *Keys) SignProgram(program []byte) ([]byte, error) {
	key, err := k.certified(DB)
	if err != nil {
		return nil, err
	}
	signed, err := signProgram(program, key)
	if err != nil {
		return nil, fmt.Errorf("cannot sign an EFI program: %w", err)
	}
	return signed, nil
}

// EnrollmentFiles returns the files of an ESP from which systemd-boot enrolls the keys. It
// refuses a db with which the host would not start what these keys sign.
func (k *Keys) EnrollmentFiles() ([]fat.File, error) {
	var files []fat.File
	for _, variable := range []Variable{PK, KEK, DB} {
		name := string(variable) + ".auth"
		update, err := ReadUpdate(k.path(name))
		if err != nil {
			return nil, err
		}
		if variable == DB && !update.Database.has(kindX509, k.db.Raw) {
			return nil, fmt.Errorf("cannot use %s: it does not list db.crt, so a host that enrolls it would not boot", k.path(name))
		}
		files = append(files, fat.File{Path: EnrollmentDir + "/" + name, Data: bytes.Clone(update.raw)})
	}
	return files, nil
}
