package contexts

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

var errExpired = errors.New("the credentials have expired")

// Certificate reads the user's certificate.
func (c Context) Certificate() (*x509.Certificate, error) {
	file := filepath.Join(c.Dir, "cert.pem")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot load the certificate: %w", err)
	}
	chain := pki.Certificates(string(text))
	if len(chain) == 0 {
		return nil, fmt.Errorf("cannot load the certificate %s: the file has none", file)
	}
	return chain[0], nil
}

// isDue reports whether a certificate is in the last third of its life, and has at most 30 days left.
func isDue(cert *x509.Certificate, now time.Time) bool {
	lifetime := cert.NotAfter.Sub(cert.NotBefore) - pki.MaxSkew
	return cert.NotAfter.Sub(now) < min(lifetime/3, DefaultTTL)
}

// keepValid renews a certificate that is due. If that is impossible, it warns, or after the expiry fails.
func (c *Connection) keepValid(ctx context.Context) error {
	cert, err := c.context.Certificate()
	if err != nil || !isDue(cert, time.Now()) {
		return err
	}
	advice := c.context.howToReplace(cert)
	if hasSSH(c.addresses) {
		err := c.renew(ctx)
		if err == nil {
			return nil
		}
		advice = fmt.Sprintf("%v; %s", err, advice)
	}
	if now := time.Now(); now.After(cert.NotAfter) {
		return fmt.Errorf("%w: %s is valid from %s to %s, and the clock says %s; %s", errExpired, c.Access.Cert,
			cert.NotBefore.Format(time.RFC3339), cert.NotAfter.Format(time.RFC3339), now.UTC().Format(time.RFC3339), advice)
	}
	c.warned.Do(func() {
		c.warn(fmt.Sprintf("the credentials of %s expire at %s; %s", cert.Subject.CommonName, cert.NotAfter.Format(time.RFC3339), advice))
	})
	return nil
}

// howToReplace names the commands that give the same rights again, and no more.
func (c Context) howToReplace(cert *x509.Certificate) string {
	if pki.HasRole(cert, layout.Upgrader) {
		return "run 'nodectl upgrade-timer --context " + c.Name + "' again"
	}
	rights := "--role " + strings.Join(cert.Subject.Organization, ",")
	if pki.HasRole(cert, layout.Deployer) {
		rights = "--group " + strings.Join(cert.Subject.OrganizationalUnit, " --group ")
	}
	if pki.HasRole(cert, layout.Exec) {
		rights += " --exec"
	}
	advice := fmt.Sprintf("an operator gets new ones with 'nodectl credentials %s %s'", cert.Subject.CommonName, rights)
	if c.Name == "" {
		return advice
	}
	operands := c.Name
	for _, address := range c.Addresses {
		operands += " " + quote.Needed(address)
	}
	if c.HasSSH() && !pki.HasRole(cert, layout.Deployer) {
		advice = fmt.Sprintf("if you have sudo on a replica, run 'nodectl context add --replace --user %s %s %s'; otherwise %s", cert.Subject.CommonName, rights, operands, advice)
	}
	return fmt.Sprintf("%s; store them with: nodectl context add --replace --credentials DIR %s", advice, operands)
}

// renew keeps the key, so commands that renew at the same time cannot leave files that do not match.
func (c *Connection) renew(ctx context.Context) error {
	cert, err := c.context.Certificate()
	if err != nil {
		return err
	}
	if c.context.identityOptions() != nil {
		return errors.New("this context cannot renew them")
	}
	b, err := askReplica(ctx, c.ordered(), pki.Encode(cert), "renew")
	if err != nil {
		return fmt.Errorf("cannot renew them: %w", err)
	}
	if err := c.context.write("ca.pem", b.CAs); err != nil {
		return err
	}
	return c.context.write("cert.pem", b.Cert)
}

// askReplica runs a verb of `nodectl context` as root, at the first SSH address where that succeeds.
func askReplica(ctx context.Context, addresses []address, input string, verb ...string) (local.Bundle, error) {
	command := openssh.AsRoot(append([]string{"nodectl", "context"}, verb...)...)
	var failures []string
	for i, a := range addresses {
		if !a.isSSH {
			continue
		}
		out, err := a.login(!hasSSH(addresses[i+1:])).Output(ctx, strings.NewReader(input), command...)
		if bytes.Contains(out, []byte(Greeting+"\n")) {
			failures = append(failures, fmt.Sprintf("%s: this SSH key may only use the relay, so ask an operator for credentials, and give 'context add' --credentials DIR", a))
			continue
		}
		if err != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", a, a.explainLogin(err)))
			continue
		}
		var b local.Bundle
		lastLine := out[bytes.LastIndexByte(bytes.TrimRight(out, "\n"), '\n')+1:] // a shell's start-up files may print too
		if json.Unmarshal(lastLine, &b) == nil && b.Cert != "" && b.CAs != "" {
			return b, nil
		}
		failures = append(failures, fmt.Sprintf("%s: the login did not run nodectl context", a))
	}
	return local.Bundle{}, errors.New(strings.Join(failures, "; "))
}
