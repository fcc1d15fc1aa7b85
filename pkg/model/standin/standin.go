// Package standin recognises what a repository has in the place of a file's content: a pointer of Git LFS, or a
// ciphertext of SOPS. The readers of Compose projects, of configs for nodes and of secrets refuse those. Its errors
// continue the name of the file, and quote nothing of it.
package standin

import (
	"bytes"
	"errors"
	"regexp"
	"sync"
)

var (
	// ErrPointer is for a pointer of Git LFS.
	ErrPointer = errors.New("it is a pointer of Git LFS, and not the file; run 'git lfs pull', or commit the file without LFS if the cluster follows the repository")
	// ErrEncrypted is for a ciphertext of SOPS, which every reader of the repository knows.
	ErrEncrypted = errors.New("it is encrypted with SOPS; give 'nodectl follow' or 'nodectl apply' its key with --sops-key, or decrypt it")
)

const (
	// maxPointer and pointerPattern follow the specification of Git LFS. Extensions have their lines before the oid.
	maxPointer        = 1024
	pointerPattern    = `\Aversion https://(git-lfs|hawser)\.github\.com/spec/v1\r?\n(ext-.*\n)*oid sha256:[0-9a-f]{64}\r?\nsize \d+\s*\z`
	ciphertextPattern = `ENC\[AES256_GCM,data:[^,\s]*,iv:[^,\s]+,tag:[^,\s]+,type:\w+\]`
)

var (
	pointer    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pointerPattern) })
	ciphertext = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(ciphertextPattern) })
	assignment = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^\w+=` + ciphertextPattern) })
)

// Omitted stands for a large file of a followed repository that was not fetched. Its error is an ErrPointer with other advice.
const Omitted = "corebox has not fetched this large file\n"

type omittedError struct{}

func (omittedError) Error() string {
	return "it is large and was not fetched, because no config names its path; write that path on a comment line of the config"
}

func (omittedError) Unwrap() error { return ErrPointer }

// CheckContent is for any file. It accepts a ciphertext, which a service may decrypt by itself.
func CheckContent(data []byte) error {
	if string(data) == Omitted {
		return omittedError{}
	}
	if len(data) < maxPointer && pointer().Match(data) {
		return ErrPointer
	}
	return nil
}

// CheckSecret is for a secret, and for the value of a variable.
func CheckSecret(data []byte) error {
	if ciphertext().Match(data) {
		return ErrEncrypted
	}
	return CheckContent(data)
}

// CheckNodeFile is for a file of a node, which a unit may read as its variables.
func CheckNodeFile(data []byte) error {
	if bytes.Contains(data, []byte("=ENC[")) && assignment().Match(data) {
		return ErrEncrypted
	}
	return CheckContent(data)
}
