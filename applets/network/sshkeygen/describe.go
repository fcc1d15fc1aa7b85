package sshkeygen

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

func publicLine(key ssh.PublicKey, comment string) string {
	return strings.TrimSpace(strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))+" "+comment) + "\n"
}

func (t *tool) printPublic() error {
	file := t.fileOr("id_" + t.kind)
	text, err := os.ReadFile(file)
	if err != nil {
		return cli.Cannot("read", file, err)
	}
	signer, err := ssh.ParsePrivateKey(text)
	if _, isEncrypted := errors.AsType[*ssh.PassphraseMissingError](err); isEncrypted {
		signer, err = t.decrypt(text)
	}
	if err != nil {
		return cli.Cannot("read", file, err)
	}
	_, err = t.Out.WriteString(publicLine(signer.PublicKey(), ""))
	return err
}

func (t *tool) decrypt(key []byte) (ssh.Signer, error) {
	if t.passphrase != nil {
		return ssh.ParsePrivateKeyWithPassphrase(key, []byte(*t.passphrase))
	}
	passphrase, err := t.askSecret("Enter passphrase: ", "-P")
	if err != nil {
		return nil, err
	}
	return ssh.ParsePrivateKeyWithPassphrase(key, []byte(passphrase))
}

func (t *tool) fingerprint() error {
	file := t.fileOr("id_" + t.kind)
	text, err := t.readPublic(file)
	if err != nil {
		return cli.Cannot("read", file, err)
	}
	for isFirst := true; ; isFirst = false {
		key, comment, _, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil && isFirst {
			return cli.Cannot("read", file, errors.New("it has no key"))
		}
		if err != nil { // there is no further key
			return nil
		}
		if certificate, ok := key.(*ssh.Certificate); ok {
			key = certificate.Key
		}
		bits, kind := sizeAndKind(key)
		_, _ = fmt.Fprintf(t.Out, "%d %s %s (%s)\n", bits, ssh.FingerprintSHA256(key), cmp.Or(comment, "no comment"), kind) // the final flush reports an error
		text = rest
	}
}

// readPublic returns the text of a file, or for a private key the line of its public key.
func (t *tool) readPublic(file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(t.In)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var key ssh.PublicKey
	signer, err := ssh.ParsePrivateKey(text)
	if err == nil {
		key = signer.PublicKey()
	} else if encrypted, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok {
		key = encrypted.PublicKey
	}
	if key == nil {
		return text, nil
	}
	beside, _ := os.ReadFile(file + ".pub") // it only adds the comment
	if other, _, _, _, err := ssh.ParseAuthorizedKey(beside); err == nil && bytes.Equal(other.Marshal(), key.Marshal()) {
		return beside, nil
	}
	return ssh.MarshalAuthorizedKey(key), nil
}

func sizeAndKind(key ssh.PublicKey) (bits int, kind string) {
	switch key.Type() {
	case ssh.KeyAlgoED25519:
		return 256, "ED25519"
	case ssh.KeyAlgoSKED25519:
		return 256, "ED25519-SK"
	case ssh.KeyAlgoSKECDSA256:
		return 256, "ECDSA-SK"
	}
	if parsed, ok := key.(ssh.CryptoPublicKey); ok {
		switch public := parsed.CryptoPublicKey().(type) {
		case *rsa.PublicKey:
			return public.N.BitLen(), "RSA"
		case *ecdsa.PublicKey:
			return public.Params().BitSize, "ECDSA"
		}
	}
	return 0, key.Type()
}
