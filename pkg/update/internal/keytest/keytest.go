// Package keytest saves tests the time of scrypt, which protects a repository's keys and is slow by design.
package keytest

import (
	"bytes"
	"slices"
	_ "unsafe" // for go:linkname
)

// Package release does not export these, so that no other program can weaken its keys.

//go:linkname encryptKey github.com/corebox-os/corebox/pkg/update/release.encryptKey
var encryptKey func(der, passphrase []byte) ([]byte, error)

//go:linkname decryptKey github.com/corebox-os/corebox/pkg/update/release.decryptKey
var decryptKey func(data, passphrase []byte) ([]byte, error)

// SkipScrypt makes package release store the keys with one passphrase in plain text. It encrypts
// all others as usual. Call it in TestMain.
func SkipScrypt(usual string) {
	encrypt, decrypt, mark := encryptKey, decryptKey, []byte("not encrypted:")
	if encrypt == nil || decrypt == nil {
		panic("package release is not linked, or has renamed its variables")
	}
	encryptKey = func(der, passphrase []byte) ([]byte, error) {
		if string(passphrase) == usual {
			return slices.Concat(mark, der), nil
		}
		return encrypt(der, passphrase)
	}
	decryptKey = func(data, passphrase []byte) ([]byte, error) {
		if der, marked := bytes.CutPrefix(data, mark); marked && string(passphrase) == usual {
			return der, nil
		}
		return decrypt(data, passphrase)
	}
}
