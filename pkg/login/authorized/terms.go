package authorized

import (
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Terms are what the options of a line say, whoever logs in with it.
type Terms struct {
	Rights
	From    []string  // patterns; nil: from anywhere
	Expires time.Time // zero: never
	// Principal is the name that a certificate needs. It is empty for a plain key.
	Principal string
}

// KeyTerms returns the terms of a line of a user's authorized_keys. A cert-authority line has some
// for each of its principals, and an invalid line has none.
func KeyTerms(text, user string) []Terms {
	_, _, options, _, keyErr := ssh.ParseAuthorizedKey([]byte(text))
	l, err := parse(options)
	switch {
	case keyErr != nil || err != nil:
		return nil
	case !l.isCA:
		return []Terms{l.terms("")}
	case l.principals == nil:
		return []Terms{l.terms(user)}
	}
	return lists.Map(l.principals, l.terms)
}

// PrincipalTerms returns the terms of each valid line of an AuthorizedPrincipalsFile.
func PrincipalTerms(text string) (all []Terms) {
	for raw := range strings.Lines(text) {
		name, options := splitPrincipal(raw)
		if l, err := parse(options); err == nil && name != "" && !l.isCA {
			all = append(all, l.terms(name))
		}
	}
	return all
}

func (l line) terms(principal string) Terms {
	return Terms{Rights: l.rights, From: l.from, Expires: l.expires, Principal: principal}
}
