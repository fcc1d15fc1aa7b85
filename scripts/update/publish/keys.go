package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// keysVariable holds a secret that the set-up has written: some files of the online key
// directory, as a compressed tar archive in Base64.
const keysVariable = "COREBOX_PUBLISH_KEYS"

// The parts of the online key directory.
const (
	releaseKeys    = "release"
	bootKeys       = "boot"
	passphraseFile = "passphrase"
)

const maxSecret = 1 << 20 // unpacked

// The files that each job needs, as patterns.
func renewFiles() []string {
	return []string{passphraseFile, "release/root.json", "release/snapshot-*.key", "release/timestamp-*.key"}
}

func publishFiles() []string {
	return append(renewFiles(), "release/targets-*.key", "boot/db.key", "boot/policy.*", "boot/*.crt", "boot/*.auth")
}

func packSecret(dir string, patterns []string) ([]byte, error) {
	var packed bytes.Buffer
	compressed := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressed)
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			data, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			if err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))}); err != nil {
				return nil, err
			}
			if _, err := archive.Write(data); err != nil {
				return nil, err
			}
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	err := compressed.Close()
	return []byte(base64.StdEncoding.EncodeToString(packed.Bytes()) + "\n"), err
}

func unpackSecret(secret, dir string) error {
	packed, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(secret), ""))
	if err != nil {
		return err
	}
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	archive := tar.NewReader(io.LimitReader(plain, maxSecret))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		if err := root.MkdirAll(filepath.Dir(header.Name), 0o700); err != nil {
			return err
		}
		if err := root.WriteFile(header.Name, data, 0o600); err != nil {
			return err
		}
	}
}

// restoreSecret writes the passphrase LAST, because a directory that has it counts as complete.
func restoreSecret(secret, dir string) error {
	unpacked, err := os.MkdirTemp(dir, ".unpacked-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(unpacked) }()
	if err := unpackSecret(secret, unpacked); err != nil {
		return err
	}
	keys, _ := fs.Glob(os.DirFS(unpacked), "*/*") // the pattern is valid
	for _, name := range append(keys, passphraseFile) {
		data, err := os.ReadFile(filepath.Join(unpacked, name))
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700); err != nil {
			return err
		}
		if err := atomicfile.Write(filepath.Join(dir, name), data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// A keyring is an unpacked secret. It lasts as long as the run.
type keyring struct{ secret, dir, passphrase string }

// takeKeys removes the secret from the environment, so that no build step inherits it.
func (r *run) takeKeys(destination string) (keyring, error) {
	k := keyring{secret: os.Getenv(keysVariable), dir: r.terminal.TempDir()}
	if strings.TrimSpace(k.secret) == "" {
		return k, fmt.Errorf("cannot sign without $%s: set it to the content of the .secret file that 'make publisher' wrote", keysVariable)
	}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if name == keysVariable || strings.HasPrefix(name, "COREBOX_RELEASE_") {
			_ = os.Unsetenv(name) // it fails for no valid name
		}
	}
	err := unpackSecret(k.secret, k.dir)
	if err != nil {
		return k, fmt.Errorf("cannot read $%s, which must be the whole content of a .secret file: %w", keysVariable, err)
	}
	passphrase, err := os.ReadFile(filepath.Join(k.dir, passphraseFile))
	k.passphrase = strings.TrimSpace(string(passphrase))
	r.repository = destination
	r.secrets = []string{
		"COREBOX_RELEASE_REPO=" + destination, "COREBOX_RELEASE_PASSPHRASE=" + k.passphrase,
		"COREBOX_RELEASE_KEYS=" + filepath.Join(k.dir, releaseKeys), "COREBOX_BOOT_KEYS=" + filepath.Join(k.dir, bootKeys),
	}
	return k, err
}

// isFor says whether the secret was written together with a root.
func (k keyring) isFor(root []byte) bool {
	own, _ := os.ReadFile(filepath.Join(k.dir, releaseKeys, "root.json")) // a secret without one is for none
	return bytes.Equal(bytes.Join(bytes.Fields(own), nil), bytes.Join(bytes.Fields(root), nil))
}

// isRevoked says whether the secret has none of the current keys of an online role.
func (k keyring) isRevoked(roles []release.Role) bool {
	has := func(key string) bool {
		_, err := os.Stat(filepath.Join(k.dir, releaseKeys, key))
		return err == nil
	}
	return slices.ContainsFunc(roles, func(role release.Role) bool {
		isOnline := role.Name == "snapshot" || role.Name == "timestamp"
		return isOnline && !slices.ContainsFunc(role.Keys, has)
	})
}

// checkPublishes finds a missing key BEFORE anything is built.
func (k keyring) checkPublishes(secureBoot bool) error {
	has := func(pattern string) bool {
		names, _ := fs.Glob(os.DirFS(k.dir), pattern) // the patterns are valid
		return len(names) > 0
	}
	if !has("release/targets-*.key") {
		return fmt.Errorf("cannot publish without the targets key: set $%s to the content of publish.secret", keysVariable)
	}
	if secureBoot && !has("boot/db.key") {
		return errors.New("cannot sign for Secure Boot without its keys: run 'make publisher' again, and give the job the new publish.secret")
	}
	return nil
}
