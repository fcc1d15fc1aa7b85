package sshd

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/standby"
)

// hostKeyFiles are the names that OpenSSH has for them, so that keys can be brought along.
// There is no RSA key: every client of the last ten years knows one of these.
var hostKeyFiles = [...]struct {
	name string
	make func() (crypto.PrivateKey, error)
}{
	{"ssh_host_ed25519_key", func() (crypto.PrivateKey, error) {
		_, private, err := ed25519.GenerateKey(rand.Reader)
		return private, err
	}},
	{"ssh_host_ecdsa_key", func() (crypto.PrivateKey, error) {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}},
}

// HostKeys reads the keys that a node proves itself with, and makes those that are not
// there yet. A key that is there and cannot be read is an error: a new one in its place
// would look like an attack to everybody who knows the node.
func HostKeys(dir string) ([]ssh.Signer, error) {
	texts, err := prepareHostKeys(standby.New("/"), dir)
	if err != nil {
		return nil, err
	}
	return parseHostKeys(texts)
}

// LoadHostKeys is HostKeys for the daemon, which gives the keys to its connections. When the
// disk fails and there is no standby copy, it takes temporary keys: the operator must get in.
func (s *Server) LoadHostKeys() ([]ssh.Signer, error) {
	texts, err := prepareHostKeys(s.files(), s.HostKeys)
	if isDiskFailure(err) {
		s.Log.WithError(err).Warn("cannot use the host keys: until the disk is repaired, clients will report a changed host key")
		texts, err = prepareHostKeys(s.files(), filepath.Join(s.Root, temporaryHostKeys))
	}
	if err != nil {
		return nil, err
	}
	s.hostKeys = texts
	return parseHostKeys(texts)
}

const temporaryHostKeys = "run/corebox/ssh"

func isDiskFailure(err error) bool {
	var errno unix.Errno
	failures := []unix.Errno{unix.EIO, unix.EUCLEAN, unix.EBADMSG, unix.EROFS, unix.ENOSPC, unix.EDQUOT}
	return errors.As(err, &errno) && slices.Contains(failures, errno)
}

// prepareHostKeys returns the texts of the keys in dir, after making those that are missing.
func prepareHostKeys(files standby.FS, dir string) ([][]byte, error) {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for _, file := range hostKeyFiles {
		path := filepath.Join(dir, file.name)
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if _, err := makeHostKey(path, file.make); err != nil {
			return nil, err
		}
	}
	return readHostKeys(files, dir)
}

func readHostKeys(files standby.FS, dir string) ([][]byte, error) {
	var texts [][]byte
	for _, file := range hostKeyFiles {
		path := filepath.Join(dir, file.name)
		text, _, err := files.ReadPath(path, maxKeyFile)
		if err != nil {
			return nil, err
		}
		if _, err := ssh.ParsePrivateKey(text); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		texts = append(texts, text)
	}
	return texts, nil
}

func parseHostKeys(texts [][]byte) ([]ssh.Signer, error) {
	var keys []ssh.Signer
	for _, text := range texts {
		key, err := ssh.ParsePrivateKey(text)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func makeHostKey(path string, make func() (crypto.PrivateKey, error)) ([]byte, error) {
	private, err := make()
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(block)
	if err := atomicfile.Write(path, text, 0o600); err != nil {
		return nil, err
	}
	signer, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, err
	}
	return text, atomicfile.Write(path+".pub", ssh.MarshalAuthorizedKey(signer.PublicKey()), 0o644)
}
