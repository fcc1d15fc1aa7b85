// Package sops decrypts the files that SOPS has encrypted for age keys, for the readers of Compose projects and of configs for
// nodes. Its errors continue the name of the file, and quote nothing of it or of a key. See docs/adr/0267-secrets-in-git.md.
package sops

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
)

// SecretPrefix begins the name of each secret of the cluster that has a decrypted file of a config for nodes.
const SecretPrefix = "corebox-sops."

// NeedsKey continues the name of a file, in a check without a cluster.
const NeedsKey = " is encrypted with SOPS, so the cluster needs its key in --sops-key"

var (
	errSyntax    = errors.New("it is no valid file of SOPS; 'sops decrypt' says why")
	errChanged   = errors.New("its MAC does not match, so it was changed without SOPS; restore it, and change it with 'sops edit'")
	errKeyGroups = errors.New("it is encrypted for several key groups, whose Shamir shares are not supported; encrypt it for one group")
	errOtherKey  = errors.New("it is encrypted for no age key of --sops-key, and other types of keys are not supported; add one with 'sops updatekeys'")
)

// ParseKeys takes the content of a file of age keys.
func ParseKeys(keys []byte) ([]age.Identity, error) {
	identities, err := age.ParseIdentities(bytes.NewReader(keys))
	if err != nil { // which may quote a key
		return nil, errors.New("the secret of --sops-key must have lines that begin with AGE-SECRET-KEY-, as age-keygen writes them")
	}
	return identities, nil
}

// Decrypt checks the MAC, and returns a file without its encrypted comments, and the values that were encrypted.
// The MAC does not cover the settings that say which values are encrypted, so the form of each value says that.
func Decrypt(name string, text, keys []byte) (plain []byte, hidden []string, err error) {
	f, err := parse(name, text)
	if err != nil {
		return nil, nil, err
	}
	block, err := f.dataKey(keys)
	if err != nil {
		return nil, nil, err
	}
	sum, coversAll := sha512.New(), !strings.EqualFold(f.metadata["mac_only_encrypted"], "true")
	if !coversAll {
		start := sha256.Sum256([]byte("sops"))
		sum.Write(start[:])
	}
	for i, v := range f.values {
		if v.ciphertext != "" {
			f.values[i].text, err = open(block, v.ciphertext, strings.Join(v.path, ":")+":")
			hidden = append(hidden, strings.ToValidUTF8(f.values[i].text, "\n"))
		}
		if err != nil {
			return nil, nil, errChanged
		}
		if coversAll || v.ciphertext != "" {
			sum.Write([]byte(f.values[i].text))
		}
	}
	mac, err := open(block, f.metadata["mac"], f.metadata["lastmodified"])
	if err != nil || mac != fmt.Sprintf("%X", sum.Sum(nil)) {
		return nil, nil, errChanged
	}
	return f.render(), hidden, nil
}

// Mask needs no key. It returns a file's plaintext as if each encrypted value were standIn.
func Mask(name string, text []byte, standIn string) ([]byte, error) {
	f, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	for i := range f.values {
		f.values[i].text = standIn
	}
	return f.render(), nil
}

// open decrypts a value, which is bound to some additional data.
func open(block cipher.Block, ciphertext, additional string) (string, error) {
	fields := ciphertexts().FindStringSubmatch(ciphertext)
	if fields == nil {
		return "", errSyntax
	}
	data, _ := base64.StdEncoding.DecodeString(fields[1]) // what is cut short does not open
	iv, _ := base64.StdEncoding.DecodeString(fields[2])
	tag, _ := base64.StdEncoding.DecodeString(fields[3])
	gcm, err := cipher.NewGCMWithNonceSize(block, len(iv))
	if err != nil {
		return "", err
	}
	plain, err := gcm.Open(nil, iv, append(data, tag...), []byte(additional))
	return string(plain), err
}

func (f *file) dataKey(keys []byte) (cipher.Block, error) {
	identities, err := ParseKeys(keys)
	if err != nil {
		return nil, err
	}
	if _, hasGroups := f.metadata["key_groups"]; hasGroups { // SOPS writes a single group without that key
		return nil, errKeyGroups
	}
	for _, wrapped := range f.wrappedKeys {
		plain, err := age.Decrypt(armor.NewReader(strings.NewReader(wrapped)), identities...)
		if err == nil {
			key, _ := io.ReadAll(plain) // a damaged one is empty
			return aes.NewCipher(key)
		}
	}
	return nil, errOtherKey
}
