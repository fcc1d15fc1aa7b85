// Package signer signs by running an external command, so that a private key can stay in an
// HSM, a token or a KMS. Package release signs TUF metadata with it. It knows nothing of what
// it signs, and covers the RSA signatures that Secure Boot needs too.
//
// The command is a line of sh, to which these arguments are appended:
//
//	public-key    print the public key as PEM
//	sign SCHEME   read the input from standard input, and print the signature in binary
//
// The input of ed25519 is the message. That of ecdsa-sha256, rsa-pss-sha256 and
// rsa-pkcs1-sha256 is its SHA-256 digest. An ECDSA signature is ASN.1 DER, and the salt of
// PSS has 32 bytes.
package signer

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"
)

const (
	timeout    = 10 * time.Minute // for one run, in which a person may type a PIN
	maxOutput  = 64 << 10
	minRSABits = 2048
)

// A Command is a crypto.Signer. It returns no signature that it has not verified.
type Command struct {
	line   string
	stderr io.Writer
	public crypto.PublicKey
}

// Open asks a command for its public key. The command's standard error goes to stderr, which
// may be nil.
func Open(line string, stderr io.Writer) (*Command, error) {
	c := &Command{line: line, stderr: stderr}
	output, err := c.run(nil, "public-key")
	if err != nil {
		return nil, err
	}
	c.public, err = ParsePublicKey(output)
	if err != nil {
		return nil, fmt.Errorf("cannot use the signer's public key: %w", err)
	}
	return c, nil
}

// ParsePublicKey reads one PEM public key of a supported kind: Ed25519, ECDSA on P-256, or RSA
// of at least 2048 bits.
func ParsePublicKey(text []byte) (crypto.PublicKey, error) {
	block, rest := pem.Decode(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))))
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, errors.New("it is not a PEM block of type PUBLIC KEY")
	}
	if bytes.Contains(rest, []byte("-----BEGIN")) {
		return nil, errors.New("it holds more than one key")
	}
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	supported := false
	switch key := public.(type) {
	case ed25519.PublicKey:
		supported = true
	case *ecdsa.PublicKey:
		supported = key.Curve == elliptic.P256()
	case *rsa.PublicKey:
		supported = key.N.BitLen() >= minRSABits
	}
	if !supported {
		return nil, fmt.Errorf("it is not Ed25519, ECDSA on P-256, or RSA of at least %d bits", minRSABits)
	}
	return public, nil
}

// Public returns the key that the command printed.
func (c *Command) Public() crypto.PublicKey { return c.public }

// Sign signs a message with an Ed25519 key, or a SHA-256 digest with any other. An RSA key
// uses PSS if opts is a *rsa.PSSOptions.
func (c *Command) Sign(_ io.Reader, input []byte, opts crypto.SignerOpts) ([]byte, error) {
	s := schemeOf(c.public, opts)
	if opts.HashFunc() != s.hash {
		return nil, fmt.Errorf("cannot sign with %s and the hash function %v", s.name, opts.HashFunc())
	}
	signature, err := c.run(input, "sign", s.name)
	if err != nil {
		return nil, err
	}
	if !s.valid(input, signature) {
		return nil, fmt.Errorf("cannot use the signer's output: it is not a binary %s signature by its public key", s.name)
	}
	return signature, nil
}

type scheme struct {
	name  string
	hash  crypto.Hash
	valid func(input, signature []byte) bool
}

func schemeOf(public crypto.PublicKey, opts crypto.SignerOpts) scheme {
	switch key := public.(type) {
	case ed25519.PublicKey:
		return scheme{"ed25519", 0, func(message, signature []byte) bool { return ed25519.Verify(key, message, signature) }}
	case *ecdsa.PublicKey:
		return scheme{"ecdsa-sha256", crypto.SHA256, func(digest, signature []byte) bool { return ecdsa.VerifyASN1(key, digest, signature) }}
	}
	key := public.(*rsa.PublicKey) // ParsePublicKey admits no other kind
	if _, pss := opts.(*rsa.PSSOptions); pss {
		return scheme{"rsa-pss-sha256", crypto.SHA256, func(digest, signature []byte) bool {
			return rsa.VerifyPSS(key, crypto.SHA256, digest, signature, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}) == nil
		}}
	}
	return scheme{"rsa-pkcs1-sha256", crypto.SHA256, func(digest, signature []byte) bool {
		return rsa.VerifyPKCS1v15(key, crypto.SHA256, digest, signature) == nil
	}}
}

// run leaves the command line out of its errors, because it may hold a PIN.
func (c *Command) run(input []byte, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var output limitedBuffer
	cmd := exec.CommandContext(ctx, "/bin/sh", slices.Concat([]string{"-c", c.line + ` "$@"`, "signer"}, args)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, c.stderr
	cmd.WaitDelay = 10 * time.Second // an agent that it started may keep the pipes open
	err := cmd.Run()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return nil, fmt.Errorf("cannot run the signer's %s: %w", args[0], errors.Join(err, ctx.Err()))
	}
	return output.data, nil
}

type limitedBuffer struct{ data []byte }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxOutput {
		return 0, fmt.Errorf("it prints more than %d bytes", maxOutput)
	}
	b.data = append(b.data, p...)
	return len(p), nil
}
