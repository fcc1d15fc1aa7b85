// Package keytest saves tests the time of scrypt, which protects a repository's keys and is slow by design.
package keytest

import (
	"bytes"
	"errors"
	"slices"
)

// Plain is a release.Cipher that stores a key in plain text, after its passphrase.
type Plain struct{}

// Encrypt implements release.Cipher.
func (Plain) Encrypt(der, passphrase []byte) ([]byte, error) {
	return slices.Concat(passphrase, []byte{0}, der), nil
}

// Decrypt implements release.Cipher.
func (Plain) Decrypt(data, passphrase []byte) ([]byte, error) {
	stored, der, _ := bytes.Cut(data, []byte{0})
	if !bytes.Equal(stored, passphrase) {
		return nil, errors.New("wrong passphrase")
	}
	return der, nil
}
