package authorized

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// A Login is what the options of a line are held against.
type Login struct {
	User string
	From netip.Addr
	Now  time.Time
	// UseDNS says that from= is meant to see host names. None is looked up, so a line that
	// excludes one admits nobody.
	UseDNS bool
}

// Find is the function Find, and also finds the cert-authority line for a certificate. The caller
// must verify the certificate.
func (l Login) Find(text []byte, key ssh.PublicKey) (Rights, error) {
	certificate, isCertificate := key.(*ssh.Certificate)
	if isCertificate {
		key = certificate.SignatureKey
	}
	reason, wanted := ErrUnlisted, key.Marshal()
	for number, raw := range lines(text) {
		found, _, options, _, err := ssh.ParseAuthorizedKey(raw)
		if err != nil || !bytes.Equal(found.Marshal(), wanted) {
			continue
		}
		entry, err := l.admit(number, options)
		switch {
		case err != nil:
			reason = err
		case entry.isCA && !isCertificate:
			reason = fmt.Errorf("line %d has cert-authority, and so admits only certificates", number)
		case isCertificate && !entry.isCA:
			reason = fmt.Errorf("line %d has the key of the CA, but not the option cert-authority", number)
		case isCertificate && !entry.takes(certificate, l.User):
			reason = fmt.Errorf("the cert-authority of line %d admits none of the principals %q", number, certificate.ValidPrincipals)
		default:
			return entry.rights, nil
		}
	}
	return Rights{}, reason
}

func (l line) takes(certificate *ssh.Certificate, user string) bool {
	wanted := l.principals
	if wanted == nil {
		wanted = []string{user}
	}
	return slices.ContainsFunc(wanted, func(name string) bool { return name != "" && slices.Contains(certificate.ValidPrincipals, name) })
}

// FindPrincipal is Find for an AuthorizedPrincipalsFile, whose lines have options and a name. The
// first line with one of a certificate's principals decides.
func (l Login) FindPrincipal(text []byte, principals []string) (Rights, error) {
	for number, raw := range lines(text) {
		name, options := splitPrincipal(string(raw))
		if name == "" || !slices.Contains(principals, name) {
			continue
		}
		found, err := l.admit(number, options)
		if found.isCA {
			return Rights{}, fmt.Errorf("line %d: a principal cannot have cert-authority", number)
		}
		return found.rights, err
	}
	return Rights{}, errors.New("none of the certificate's principals is listed")
}

func splitPrincipal(line string) (name string, options []string) {
	entry, _, _ := strings.Cut(line, "#")
	entry = strings.TrimSpace(entry)
	start := strings.LastIndexAny(entry, " \t") + 1
	return entry[start:], splitOptions(strings.TrimSpace(entry[:start]))
}

// admit reads the options of a line, and says why they keep this login out.
func (l Login) admit(number int, options []string) (line, error) {
	entry, err := parse(options)
	switch {
	case err != nil:
		return line{}, fmt.Errorf("line %d: %w", number, err)
	case l.UseDNS && slices.ContainsFunc(entry.from, excludesName):
		return line{}, fmt.Errorf("line %d excludes a host name, and UseDNS is not supported; use addresses", number)
	case entry.from != nil && !Matches(entry.from, l.From):
		return line{}, fmt.Errorf("line %d does not allow the key from %s", number, l.From)
	case !entry.expires.IsZero() && !l.Now.Before(entry.expires):
		return line{}, fmt.Errorf("line %d expired on %s", number, entry.expires.Format(time.DateTime))
	}
	return entry, nil
}

func excludesName(pattern string) bool {
	excluded, isExclusion := strings.CutPrefix(strings.TrimSpace(pattern), "!")
	return isExclusion && !strings.Contains(excluded, ":") && strings.Trim(excluded, "0123456789./*?") != ""
}
