package sshd

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// checkCertificate lets in whom a CA has signed for: one of a cert-authority line, or of TrustedUserCAKeys.
func (d *doorman) checkCertificate(client ssh.ConnMetadata, certificate *ssh.Certificate, a admission) (*ssh.Permissions, error) {
	if len(certificate.ValidPrincipals) == 0 {
		return nil, errors.New("the certificate has no principal")
	}
	checker := ssh.CertChecker{
		SupportedCriticalOptions: []string{"force-command"},
		IsUserAuthority:          func(ssh.PublicKey) bool { return true },
	}
	// The signature comes first, so that no command is run for a forged certificate. findListed checks the CA.
	signed, err := checker.Authenticate(asUser{client, certificate.ValidPrincipals[0]}, certificate)
	if err != nil {
		return nil, err
	}
	listed, err := d.findListed(certificate, a)
	if err != nil {
		return nil, err
	}
	may := func(extension string) bool { _, ok := signed.Extensions[extension]; return ok }
	a.rights, err = listed.Intersect(authorized.Rights{
		Command:    signed.CriticalOptions["force-command"],
		Terminal:   may("permit-pty"),
		Forwarding: may("permit-port-forwarding"),
		Agent:      may("permit-agent-forwarding"),
		NoTouch:    may(noTouch),
	})
	if err != nil {
		return nil, err
	}
	// The library takes the certificate's word for this, and does not tell whether the key was touched.
	if isFIDO(certificate) && may(noTouch) && !listed.NoTouch {
		return nil, errors.New("the certificate has no-touch-required, and the line that admits it does not")
	}
	return admit(signed, a), nil
}

// asUser is a connection that claims another user name.
type asUser struct {
	ssh.ConnMetadata
	name string
}

func (c asUser) User() string { return c.name }

const noTouch = "no-touch-required"

func isFIDO(key ssh.PublicKey) bool { return strings.HasPrefix(key.Type(), "sk-") }

func (d *doorman) trusts(a admission, signer ssh.PublicKey) bool {
	if !a.settings.Has("trustedusercakeys") {
		return false
	}
	// OpenSSH does not check this file at all, so a sticky directory must do.
	rest, err := d.server.readSystem(a.person.User, sshconfig.Below(a.settings.Value("trustedusercakeys")), true)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.WithError(err).Warn("ignored the file of TrustedUserCAKeys")
	}
	for {
		key, _, options, more, err := ssh.ParseAuthorizedKey(rest)
		if err != nil {
			return false
		}
		if len(options) == 0 && bytes.Equal(key.Marshal(), signer.Marshal()) {
			return true
		}
		rest = more
	}
}

// findPrincipal returns the rights that the user gives to one of a certificate's principals.
func (d *doorman) findPrincipal(certificate *ssh.Certificate, a admission) (authorized.Rights, error) {
	const file, command = "authorizedprincipalsfile", "authorizedprincipalscommand"
	if !a.settings.Has(file) && !a.settings.Has(command) {
		if !slices.Contains(certificate.ValidPrincipals, a.person.Name) {
			return authorized.Rights{}, errors.New("the user is not among the certificate's principals")
		}
		return authorized.Rights{Terminal: true, Forwarding: true, Agent: true, NoTouch: true}, nil
	}
	find := func(text []byte, err error) (authorized.Rights, error) {
		if err != nil {
			return authorized.Rights{}, err
		}
		return d.attempt(a).FindPrincipal(text, certificate.ValidPrincipals)
	}
	if a.settings.Has(file) {
		rights, err := find(d.server.readOwn(a.person.User, sshconfig.UserPath(a.person.User, a.settings.Value(file))))
		if err == nil || !a.settings.Has(command) {
			return rights, err
		}
	}
	ca := certificate.SignatureKey
	return find(d.runKeyCommand(command, a, certificate,
		"%F", ssh.FingerprintSHA256(ca), "%K", encode(ca), "%T", ca.Type(),
		"%i", certificate.KeyId, "%s", strconv.FormatUint(certificate.Serial, 10)))
}
