package contexts

import (
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// This file has the context of a program that runs when nobody is there. Such a context logs in with an SSH key of its
// own, which a node accepts only for the relay. So it cannot renew its credentials.

const sshKeyFile = "ssh-key"

// Both scripts take a key, as its type and its base64. They need no sudo.
const (
	authorizeScript = `cd; umask 077; mkdir -p .ssh; file=.ssh/authorized_keys; touch $file
[ -z "$(tail -c 1 $file)" ] || echo >>$file
grep -qF "$1" $file || echo "restrict,command=\"nodectl context dial-stdio\" $1 corebox-unattended" >>$file
sync $file`
	withdrawScript = `cd; umask 077; file=.ssh/authorized_keys
grep -qsF "$1" $file || exit 0
grep -vF "$1" $file >$file.new || [ $? = 1 ]
sync $file.new; mv $file.new $file`
)

// AddUnattended stores such a context, with a new SSH key and without addresses. It does not try it.
func (s Store) AddUnattended(name string, b local.Bundle) (Context, error) {
	c := Context{Name: name, Dir: s.dir(name)}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return c, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return c, err
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return c, err
	}
	for file, text := range map[string]string{
		"ca.pem": b.CAs, "cert.pem": b.Cert, "key.pem": b.Key, "endpoints": strings.Join(b.Endpoints, "\n") + "\n",
		addressesFile: "", sshKeyFile: string(pem.EncodeToMemory(block)),
	} {
		if err := c.write(file, text); err != nil {
			return c, err
		}
	}
	return c, nil
}

// AuthorizeKey logs in to an address with the user's own keys, and lets the context's key use the relay there.
// An address without SSH needs nothing.
func (c Context) AuthorizeKey(ctx context.Context, address string) error {
	return c.editKeys(ctx, address, authorizeScript)
}

// WithdrawKey undoes AuthorizeKey.
func (c Context) WithdrawKey(ctx context.Context, address string) error {
	return c.editKeys(ctx, address, withdrawScript)
}

func (c Context) editKeys(ctx context.Context, text, script string) error {
	addresses, err := parseAddresses([]string{text})
	if err != nil || !addresses[0].isSSH {
		return err
	}
	private, err := os.ReadFile(filepath.Join(c.Dir, sshKeyFile))
	if err != nil {
		return err
	}
	signer, err := ssh.ParsePrivateKey(private)
	if err != nil {
		return fmt.Errorf("cannot read the SSH key of the context: %w", err)
	}
	public := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(signer.PublicKey())))
	out, err := addresses[0].login(true).Output(ctx, nil, "sh", "-ec", script, "sh", public)
	if strings.Contains(string(out), Greeting+"\n") {
		return errors.New("your own SSH key may only use the relay")
	}
	return err
}

// identityOptions are the arguments of ssh for a context that has a key of its own. It must not share a connection
// with the user's logins: it would pass for working while one is open, and would limit the next to the relay.
func (c Context) identityOptions() []string {
	key := filepath.Join(c.Dir, sshKeyFile)
	if _, err := os.Stat(key); err != nil {
		return nil
	}
	quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%").Replace(key) + `"`
	return []string{"-o", "IdentityFile=" + quoted, "-o", "IdentitiesOnly=yes", "-o", "IdentityAgent=none", "-o", "BatchMode=yes", "-o", "ControlPath=none"}
}
