package secureboot

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"github.com/secure-systems-lab/go-securesystemslib/encrypted"

	"github.com/corebox-os/corebox/pkg/base/signer"
)

// The kinds of key file. The last two are those of a repository's keys too.
const (
	plainKey      = "PRIVATE KEY"
	encryptedKey  = "ENCRYPTED SIGSTORE PRIVATE KEY"
	externalKey   = "COREBOX EXTERNAL KEY"
	commandHeader = "Signer"
)

const (
	keyBits            = 2048 // the only size that all firmware and all TPMs support
	maxFile            = 1 << 20
	passphraseAttempts = 4
)

// Access is how private keys are reached. The zero Access reads and writes unencrypted keys.
type Access struct {
	// Passphrase is asked for each encrypted key. retry says that the last one was wrong;
	// returning it again gives up.
	Passphrase func(file string, isNew, retry bool) ([]byte, error)
	Stderr     io.Writer // of external signers; may be nil
}

// newKey returns a key and its file. With a command, the private key stays with that command.
func (a Access) newKey(file, command string) (crypto.Signer, []byte, error) {
	if command != "" {
		return a.register(strings.TrimSpace(command))
	}
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	if a.Passphrase == nil {
		return key, pem.EncodeToMemory(&pem.Block{Type: plainKey, Bytes: der}), nil
	}
	passphrase, err := a.Passphrase(file, true, false)
	if err != nil {
		return nil, nil, err
	}
	if len(passphrase) == 0 {
		return nil, nil, errors.New("the passphrase is empty")
	}
	sealed, err := encrypted.Encrypt(der, passphrase)
	return key, pem.EncodeToMemory(&pem.Block{Type: encryptedKey, Bytes: sealed}), err
}

// register has the command sign once, so that a key which cannot sign is never enrolled.
func (a Access) register(command string) (crypto.Signer, []byte, error) {
	if command == "" || strings.ContainsFunc(command, unicode.IsControl) {
		return nil, nil, errors.New("the signer must be one line of sh")
	}
	key, err := signer.Open(command, a.Stderr)
	if err != nil {
		return nil, nil, err
	}
	public, ok := key.Public().(*rsa.PublicKey)
	if !ok || public.N.BitLen() != keyBits {
		return nil, nil, fmt.Errorf("the signer's key must be RSA of %d bits, which all firmware and TPMs support", keyBits)
	}
	if _, err := key.Sign(nil, sum256([]byte("corebox is testing this key")), crypto.SHA256); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	return key, pem.EncodeToMemory(&pem.Block{Type: externalKey, Headers: map[string]string{commandHeader: command}, Bytes: der}), err
}

// unlock opens a key file, which must belong to a public key.
func (a Access) unlock(file string, public *rsa.PublicKey) (crypto.Signer, error) {
	block, err := readPEM(file)
	if err != nil {
		return nil, err
	}
	key, err := a.open(file, block)
	if err != nil {
		return nil, fmt.Errorf("cannot unlock %s: %w", file, err)
	}
	if !public.Equal(key.Public()) {
		return nil, fmt.Errorf("cannot use %s: it does not belong to the public key beside it", file)
	}
	return key, nil
}

func (a Access) open(file string, block *pem.Block) (crypto.Signer, error) {
	switch block.Type {
	case externalKey:
		return signer.Open(block.Headers[commandHeader], a.Stderr)
	case plainKey:
		return parsePrivate(block.Bytes)
	case encryptedKey:
		return a.decrypt(file, block.Bytes)
	}
	return nil, fmt.Errorf("a PEM block of type %q is not supported", block.Type)
}

func (a Access) decrypt(file string, sealed []byte) (crypto.Signer, error) {
	if a.Passphrase == nil {
		return nil, errors.New("it needs a passphrase")
	}
	var last []byte
	for attempt := range passphraseAttempts {
		passphrase, err := a.Passphrase(file, false, attempt > 0)
		if err != nil {
			return nil, err
		}
		if bytes.Equal(passphrase, last) {
			break
		}
		last = passphrase
		der, err := encrypted.Decrypt(sealed, passphrase)
		if err == nil {
			return parsePrivate(der)
		}
	}
	return nil, errors.New("wrong passphrase, or the file is damaged")
}

func parsePrivate(der []byte) (crypto.Signer, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	private, ok := key.(*rsa.PrivateKey)
	if err != nil || !ok {
		return nil, errors.New("it is not an RSA key")
	}
	return private, nil
}

func readSmall(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read a key: %w", err)
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read a key: %w", err)
	}
	if len(data) > maxFile {
		return nil, fmt.Errorf("cannot use %s: it has more than %d bytes", file, maxFile)
	}
	return data, nil
}

func withoutBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

func readPEM(file string) (*pem.Block, error) {
	text, err := readSmall(file)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(withoutBOM(text))
	if block == nil {
		return nil, fmt.Errorf("cannot use %s: it is not a PEM file", file)
	}
	return block, nil
}
