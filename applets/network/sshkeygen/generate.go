package sshkeygen

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func newKey(kind string, bits int) (crypto.Signer, error) {
	switch kind {
	case "ed25519": // it has one size, and OpenSSH takes any -b
		_, key, err := ed25519.GenerateKey(rand.Reader)
		return key, err
	case "ecdsa":
		curve := map[int]elliptic.Curve{256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}[cmp.Or(bits, 256)]
		if curve == nil {
			return nil, cli.Usagef("an ECDSA key has 256, 384 or 521 bits")
		}
		return ecdsa.GenerateKey(curve, rand.Reader)
	case "rsa":
		bits = cmp.Or(bits, 3072)
		if bits < 1024 || bits > 16384 {
			return nil, cli.Usagef("an RSA key has 1024 to 16384 bits")
		}
		return rsa.GenerateKey(rand.Reader, bits)
	}
	return nil, cli.Usagef("unknown type %s: use ed25519, ecdsa or rsa", kind)
}

func (t *tool) generate() error {
	comment := defaultComment()
	if t.comment != nil {
		comment = *t.comment
	}
	if strings.ContainsAny(comment, "\r\n") {
		return cli.Usagef("a comment has only one line")
	}
	key, err := newKey(t.kind, t.bits)
	if err != nil {
		return err
	}
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		return err
	}
	file := t.fileOr("id_" + t.kind)
	if err := t.prepareFile(file); err != nil {
		return err
	}
	passphrase, err := t.newPassphrase()
	if err != nil {
		return err
	}
	private, err := marshalPrivate(key, comment, passphrase)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(file, pem.EncodeToMemory(private), 0o600); err != nil {
		return cli.Cannot("write", file, err)
	}
	if err := atomicfile.Write(file+".pub", []byte(publicLine(public, comment)), 0o644); err != nil {
		return cli.Cannot("write", file+".pub", err)
	}
	if t.quiet {
		return nil
	}
	_, err = fmt.Fprintf(t.Out, "Your identification has been saved in %s\nYour public key has been saved in %[1]s.pub\nThe key fingerprint is:\n%s %s\n",
		file, ssh.FingerprintSHA256(public), comment)
	return err
}

// prepareFile makes the default directory, and asks before a key is lost.
func (t *tool) prepareFile(file string) error {
	if t.file == "" {
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
	}
	info, err := os.Stat(file)
	switch {
	case err != nil: // writing the file reports what is wrong
		return nil
	case !info.Mode().IsRegular():
		return cli.Cannot("write", file, errors.New("it is not a regular file"))
	case !t.Ask("%s already exists. Overwrite (y/n)", file):
		return cli.Cannot("write", file, os.ErrExist)
	}
	return nil
}

func defaultComment() string {
	host, _ := os.Hostname() // the comment is only a label
	if u, err := user.Current(); err == nil {
		return u.Username + "@" + host
	}
	return host
}

func marshalPrivate(key crypto.Signer, comment, passphrase string) (*pem.Block, error) {
	if passphrase == "" {
		return ssh.MarshalPrivateKey(key, comment)
	}
	return ssh.MarshalPrivateKeyWithPassphrase(key, comment, []byte(passphrase))
}

// newPassphrase has the prompts of OpenSSH, which Ansible waits for.
func (t *tool) newPassphrase() (string, error) {
	if t.passphrase != nil {
		return *t.passphrase, nil
	}
	first, err := t.askSecret("Enter passphrase (empty for no passphrase): ", "-N")
	if err != nil {
		return "", err
	}
	second, err := t.askSecret("Enter same passphrase again: ", "-N")
	if err == nil && first != second {
		err = errors.New("the passphrases differ")
	}
	return first, err
}

func (t *tool) askSecret(prompt, option string) (string, error) {
	input := int(os.Stdin.Fd())
	if !term.IsTerminal(input) {
		return "", cli.Usagef("cannot ask for the passphrase without a terminal; pass %s", option)
	}
	_, _ = fmt.Fprint(t.Err, prompt) // only a prompt
	secret, err := term.ReadPassword(input)
	_, _ = fmt.Fprintln(t.Err)
	return string(secret), err
}
