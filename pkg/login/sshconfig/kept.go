package sshconfig

import (
	"errors"
	"io/fs"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// Administrators are the users of one state of a host who can become root, with all that decides how they log in.
type Administrators struct {
	Config Config
	Root   fs.FS
	DB     *account.Database
	Users  []account.User
	Now    time.Time
}

// A credential is what one person holds: a key, or a CA's certificate for a principal.
type credential struct{ key, principal string }

// A grant is what a Way lets a credential do, under the settings for one pair of addresses.
type grant struct {
	Way
	credential
	user   account.User
	terms  authorized.Terms
	limits limits
}

// LostWays returns the ways in of the administrators, unless one credential keeps ALL that it can do, from every address.
// A key with a forced command, such as a backup job's, counts only if no key gives a shell.
func (a Administrators) LostWays(next Administrators) (lost []Way) {
	now, later := a.allGrants(), next.allGrants()
	for _, needsShell := range []bool{true, false} {
		for _, g := range now {
			works, isKept := a.compare(next, ofCredential(now, g.credential), ofCredential(later, g.credential), needsShell)
			if works && isKept {
				return nil
			}
			if works {
				lost = append(lost, g.Way)
			}
		}
		if len(lost) > 0 {
			break
		}
	}
	return lost
}

func ofCredential(all []grant, c credential) []grant {
	return slices.DeleteFunc(slices.Clone(all), func(g grant) bool { return g.credential != c })
}

// compare tries the present and the next grants of one credential between all addresses that either state tells apart.
func (a Administrators) compare(next Administrators, now, later []grant, needsShell bool) (works, isKept bool) {
	both := slices.Concat(a.Config, next.Config)
	patterns := both.sourcePatterns()
	for _, g := range slices.Concat(now, later) {
		patterns = append(patterns, g.terms.From...)
	}
	local := addressesLike(nil)
	if named := both.patterns("localaddress"); len(named) > 0 {
		local = addressesAround(named)
	}
	destinations := a.Config.destinationsAt(local)
	for _, from := range addressesAround(patterns) {
		for _, to := range destinations {
			for _, g := range now {
				before, isAdmitted := a.admit(g, from, to)
				if !isAdmitted || needsShell && before.terms.Command != "" {
					continue
				}
				works = true
				covers := func(successor grant) bool {
					after, isAdmitted := next.admit(successor, from, to)
					return isAdmitted && after.covers(before)
				}
				if !slices.ContainsFunc(later, covers) {
					return true, false
				}
			}
		}
	}
	return works, true
}

// addressesAround returns addresses on both sides of each edge of the patterns. Of a pattern with wildcards it has only samples.
func addressesAround(patterns []string) (list []netip.Addr) {
	all := []string{"0.0.0.0/0", "::/0"}
	for _, pattern := range patterns {
		pattern = strings.TrimSpace(pattern)
		all = append(all, pattern, strings.NewReplacer("*", "2*", "?", "9").Replace(pattern))
	}
	for _, address := range addressesLike(all) {
		list = append(list, address.Prev(), address, address.Next())
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.DeleteFunc(slices.Compact(list), func(address netip.Addr) bool { return !address.IsValid() })
}

// admit returns the grant that sshd would take for the user and the credential of another: the first that fits.
func (a Administrators) admit(wanted grant, from netip.Addr, to netip.AddrPort) (grant, bool) {
	login := Login{User: wanted.user.Name, Groups: GroupNames(a.DB, wanted.user), From: from, To: to}
	return lists.Find(a.grants(wanted.user, login), func(g grant) bool {
		return g.credential == wanted.credential && (g.terms.From == nil || authorized.Matches(g.terms.From, from))
	})
}

func (a Administrators) allGrants() (all []grant) {
	goOn := errors.New("the search is to try every address")
	for _, user := range a.Users {
		_ = a.Config.search([]Login{{User: user.Name, Groups: GroupNames(a.DB, user)}}, func(l Login) error {
			for _, g := range a.grants(user, l) {
				isSame := func(other grant) bool {
					return other.user.Name == user.Name && other.Way == g.Way && other.credential == g.credential
				}
				if !slices.ContainsFunc(all, isSame) {
					all = append(all, g)
				}
			}
			return goOn
		})
	}
	return all
}

// grants leaves out the lines that have expired. It does not look at from=.
func (a Administrators) grants(user account.User, l Login) (all []grant) {
	s := a.Config.For(l)
	for _, way := range (Host{Root: a.Root, Files: a.Root}).ways(s, l, user) {
		key := way.File // of a program
		if parsed, _, _, _, err := ssh.ParseAuthorizedKey([]byte(way.Line)); err == nil {
			key = ssh.FingerprintSHA256(parsed)
		}
		for _, terms := range a.termsOf(way, s, user) {
			rights, err := s.Admit(l, user.UID == 0, terms.Rights)
			hasExpired := !terms.Expires.IsZero() && !a.Now.Before(terms.Expires)
			if err != nil || hasExpired {
				continue
			}
			terms.Rights = rights
			all = append(all, grant{way, credential{key, terms.Principal}, user, terms, s.limitsOf(terms, user)})
		}
	}
	return all
}

func (a Administrators) termsOf(way Way, s Settings, user account.User) []authorized.Terms {
	const file, command = "authorizedprincipalsfile", "authorizedprincipalscommand"
	unlimited := authorized.Terms{Rights: authorized.Rights{Terminal: true, Forwarding: true, Agent: true}}
	isTrustedCA := way.IsCA && Below(way.File) == Below(s.Value("trustedusercakeys"))
	switch {
	case way.Line == "": // what a program lists is not known
		return []authorized.Terms{unlimited}
	case !isTrustedCA:
		return authorized.KeyTerms(way.Line, user.Name)
	case !s.Has(file) && !s.Has(command):
		return authorized.PrincipalTerms(user.Name)
	}
	var all []authorized.Terms
	if s.Has(file) {
		text, _ := fs.ReadFile(a.Root, Below(UserPath(user, s.Value(file)))) // what cannot be read admits nobody
		all = authorized.PrincipalTerms(string(text))
	}
	if s.Has(command) {
		unlimited.Principal = s.Value(command)
		all = append(all, unlimited)
	}
	return all
}
