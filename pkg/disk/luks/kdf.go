package luks

import (
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"runtime/debug"

	"golang.org/x/crypto/argon2"
)

// Limits on what a header can demand. The last two are minutes of CPU time.
const (
	maxMemory     = 4 << 30 // bytes; cryptsetup's own limit for Argon2
	maxArgon2Work = 1 << 28 // KiB of memory times passes
	maxIterations = 1 << 27 // of PBKDF2
)

// A kdf turns a passphrase into the key of a key slot.
type kdf struct {
	Type string `json:"type"`
	Salt []byte `json:"salt"`

	Hash       string `json:"hash,omitempty"` // PBKDF2
	Iterations int    `json:"iterations,omitempty"`

	Passes    uint32 `json:"time,omitempty"` // Argon2
	MemoryKiB uint32 `json:"memory,omitempty"`
	Lanes     uint8  `json:"cpus,omitempty"`
}

// derive uses at most memory bytes.
func (k kdf) derive(passphrase []byte, size int, memory int64) ([]byte, error) {
	switch k.Type {
	case "pbkdf2":
		return k.pbkdf2(passphrase, size)
	case "argon2i", "argon2id":
		return k.argon2(passphrase, size, min(memory, maxMemory))
	}
	return nil, fmt.Errorf("not supported: the key derivation function %.60q", k.Type)
}

func (k kdf) pbkdf2(passphrase []byte, size int) ([]byte, error) {
	newHash, err := hashNamed(k.Hash)
	if err != nil {
		return nil, err
	}
	if k.Iterations < 1 || k.Iterations > maxIterations {
		return nil, fmt.Errorf("not supported: %d iterations of PBKDF2; the limit is %d", k.Iterations, maxIterations)
	}
	return pbkdf2.Key(newHash, string(passphrase), k.Salt, k.Iterations, size)
}

func (k kdf) argon2(passphrase []byte, size int, memory int64) ([]byte, error) {
	const hint = "lower the cost with 'cryptsetup luksConvertKey'"
	switch {
	case k.Passes == 0 || k.Lanes == 0 || k.MemoryKiB < 8*uint32(k.Lanes):
		return nil, errors.New("the parameters of Argon2 are invalid")
	case int64(k.MemoryKiB)<<10 > memory:
		return nil, fmt.Errorf("it needs %d MiB of memory, and may use %d; %s", k.MemoryKiB>>10, memory>>20, hint)
	case uint64(k.MemoryKiB)*uint64(k.Passes) > maxArgon2Work:
		return nil, fmt.Errorf("it needs %d passes over %d MiB, which takes too long; %s", k.Passes, k.MemoryKiB>>10, hint)
	}
	defer debug.FreeOSMemory() // before the next key slot takes as much again
	derive := argon2.IDKey
	if k.Type == "argon2i" {
		derive = argon2.Key
	}
	return derive(passphrase, k.Salt, k.Passes, k.MemoryKiB, k.Lanes, uint32(size)), nil
}

func hashNamed(name string) (func() hash.Hash, error) {
	switch name {
	case "sha1":
		return sha1.New, nil
	case "sha256":
		return sha256.New, nil
	case "sha384":
		return sha512.New384, nil
	case "sha512":
		return sha512.New, nil
	}
	return nil, fmt.Errorf("not supported: the hash %.60q", name)
}
