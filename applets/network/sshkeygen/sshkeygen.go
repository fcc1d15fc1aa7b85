// Package sshkeygen is the applet ssh-keygen. It has the part of OpenSSH's program that scripts and
// Ansible use on a server: it creates and describes keys, and edits known_hosts. It signs nothing.
package sshkeygen

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

type tool struct {
	*cli.Call
	kind, file          string
	bits                int
	comment, passphrase *string // nil if not given
	quiet               bool
}

// Main does what the last of the options -l, -y, -F and -R says, or else creates a key.
func Main(c *cli.Call) error {
	t := &tool{Call: c, kind: "ed25519"}
	action := t.generate
	choose := func(do func(argument string) error) func(string) error {
		return func(argument string) error {
			action = func() error { return do(argument) }
			return nil
		}
	}
	text := func(field **string) func(string) error {
		return func(value string) error { *field = &value; return nil }
	}
	o := c.Options("", "ssh-keygen -t ed25519 -N '' -f ~/.ssh/deploy")
	o.Value(&t.kind, 't', "", "TYPE", "create a key of TYPE: ed25519 (default), ecdsa or rsa")
	o.Value(&t.bits, 'b', "", "BITS", "its size (default: 256 for ecdsa, 3072 for rsa)")
	o.Func(text(&t.comment), 'C', "", "TEXT", "its comment (default: USER@HOST)")
	o.Func(text(&t.passphrase), 'N', "", "TEXT", "its passphrase (default: ask)")
	o.Func(text(&t.passphrase), 'P', "", "TEXT", "with -y: the key's passphrase")
	o.Value(&t.file, 'f', "", "FILE", "the key or the known_hosts file (default: in ~/.ssh)")
	o.Flag(&t.quiet, 'q', "", "print no report")
	o.Func(choose(func(string) error { return t.fingerprint() }), 'l', "", "", "print the fingerprints of the keys in the file")
	o.Func(choose(func(string) error { return t.printPublic() }), 'y', "", "", "print the public key of a private one")
	o.Func(choose(t.findHost), 'F', "", "HOST", "print the lines of known_hosts for HOST")
	o.Func(choose(t.removeHost), 'R', "", "HOST", "remove those lines")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 0 {
		return cli.Usagef("unexpected operand %s; name a file with -f", operands[0])
	}
	t.kind = strings.ToLower(t.kind)
	return action()
}

// fileOr returns the file of -f, or else one in the user's directory .ssh.
func (t *tool) fileOr(name string) string {
	return cmp.Or(t.file, filepath.Join(os.Getenv("HOME"), ".ssh", name))
}
