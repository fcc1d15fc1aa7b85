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

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/login/internal/standby"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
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

// LoadHostKeys is HostKeys for the daemon, which gives the keys to its connections. It takes the
// keys that sshd_config chooses. When the disk fails and there is no standby copy, it takes
// temporary keys: the operator must get in.
func (s *Server) LoadHostKeys() ([]ssh.Signer, error) {
	chosen, _ := s.config.Global().HostKeys(s.files()) // Configure has reported the problems
	texts, err := prepareHostKeys(s.files(), s.HostKeys, chosen.Generated)
	if isDiskFailure(err) {
		s.Log.WithError(err).Warn("cannot use the host keys: until the disk is repaired, clients will report a changed host key")
		texts, err = prepareHostKeys(s.files(), filepath.Join(s.Root, temporaryHostKeys), chosen.Generated)
	}
	if err != nil {
		return nil, err
	}
	s.hostKeys = keyFiles{append(texts, chosen.Private...), chosen.Certificates}
	return s.hostKeys.signers(nil)
}

const temporaryHostKeys = "run/corebox/ssh"

func isDiskFailure(err error) bool {
	var errno unix.Errno
	failures := []unix.Errno{unix.EIO, unix.EUCLEAN, unix.EBADMSG, unix.EROFS, unix.ENOSPC, unix.EDQUOT}
	return errors.As(err, &errno) && slices.Contains(failures, errno)
}

// prepareHostKeys returns the texts of the named keys in dir, after making those that are missing.
func prepareHostKeys(files standby.FS, dir string, names []string) ([][]byte, error) {
	if len(names) == 0 {
		return nil, nil
	}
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
	return readHostKeys(files, dir, names)
}

func readHostKeys(files standby.FS, dir string, names []string) ([][]byte, error) {
	var texts [][]byte
	for _, name := range names {
		path := filepath.Join(dir, name)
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

// keyFiles are the contents of the files with host keys and their certificates.
type keyFiles struct{ Private, Certificates [][]byte }

// signers returns the keys and certificates, for those of the algorithms that they have. Without
// algorithms it returns the plain keys.
func (k keyFiles) signers(algorithms []string) ([]ssh.Signer, error) {
	var signers []ssh.Signer
	for _, text := range k.Private {
		key, err := ssh.ParsePrivateKey(text)
		if err != nil {
			return nil, err
		}
		if algorithms == nil {
			signers = append(signers, key)
			continue
		}
		if plain, err := restrict(key, algorithms, func(name string) string { return name }); err == nil {
			signers = append(signers, plain)
		}
		if certifying, err := restrict(key, algorithms, sshconfig.CertificateAlgorithm); err == nil {
			signers = append(signers, k.certified(certifying)...)
		}
	}
	return signers, nil
}

// restrict returns a key that signs only with the accepted algorithms, as rename spells them. It
// fails if none is left.
func restrict(key ssh.Signer, accepted []string, rename func(string) string) (ssh.Signer, error) {
	own := []string{key.PublicKey().Type()}
	if own[0] == ssh.KeyAlgoRSA {
		own = []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}
	}
	own = slices.DeleteFunc(own, func(name string) bool { return !slices.Contains(accepted, rename(name)) })
	return ssh.NewSignerWithAlgorithms(key.(ssh.AlgorithmSigner), own)
}

func (k keyFiles) certified(key ssh.Signer) (signers []ssh.Signer) {
	for _, text := range k.Certificates {
		parsed, _, _, _, _ := ssh.ParseAuthorizedKey(text) // checked when it was read
		if signer, err := ssh.NewCertSigner(parsed.(*ssh.Certificate), key); err == nil {
			signers = append(signers, signer)
		}
	}
	return signers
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
