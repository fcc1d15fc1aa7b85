package project

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

const (
	// MaxTrusted is how many ranges of trusted proxies a service may have.
	MaxTrusted = 32
	// maxPassword is the limit of bcrypt, in bytes.
	maxPassword = 72
)

// SiteSettings say what the proxy does with the requests for a name. Everybody can read them.
type SiteSettings struct {
	// Redirect is the name to which visitors are sent.
	Redirect string    `json:"redirect,omitempty"`
	Login    SiteLogin `json:"login,omitzero"`
	// Trusted has the addresses of other proxies in front of the name, whose X-Forwarded-For counts.
	Trusted []netip.Prefix `json:"trusted,omitempty"`
	// IsOpened says that the name has lost its password by a client that shows that risk.
	IsOpened bool `json:"opened,omitempty"`
	// Prefix is the route's path on its domain; see prefix.go. StripsPrefix says that the service does not get it.
	Prefix       string `json:"prefix,omitempty"`
	StripsPrefix bool   `json:"strip,omitempty"`
}

// A SiteLogin is for HTTP basic authentication (RFC 7617). It has either Secret or ID.
type SiteLogin struct {
	User string `json:"user"`
	// Secret is the name of the cluster's secret that has the password.
	Secret string `json:"secret,omitempty"`
	// ID is a keyed hash of Service.Password. It names the key of the store that has the hash for Caddy.
	ID string `json:"id,omitempty"`
}

// IsLocked reports whether the route is never served without a password.
func (r Route) IsLocked() bool { return r.NeedsLogin || r.Login != SiteLogin{} }

// CheckSettings refuses the settings that the reader would not have written. A deployer can store any settings.
func (r Route) CheckSettings() error {
	isReadable := r.Unreadable == nil && !strings.Contains(r.Upstream, " ")
	if !isReadable || !r.isValid() || codec.CheckNeeds(r.Unknown) != nil {
		return fmt.Errorf("the settings of %s are invalid, or from a later release", r.Host)
	}
	return nil
}

func (s SiteSettings) isValid() bool {
	hasBadRedirect := s.Redirect != "" && CheckHost(s.Redirect) != nil
	hasBadUser := s.Login != SiteLogin{} && CheckUser(s.Login.User) != nil
	hasBadRange := slices.ContainsFunc(s.Trusted, func(p netip.Prefix) bool { return !p.IsValid() })
	needsPath := s.StripsPrefix || s.Prefix != "" && s.Prefix != RootPrefix
	hasBadPrefix := needsPath && CheckPrefix(s.Prefix) != nil
	return !hasBadPrefix && !hasBadRedirect && !hasBadUser && !hasBadRange && len(s.Trusted) <= MaxTrusted
}

// CheckUser keeps Caddy's placeholders out of its config.
func CheckUser(name string) error {
	const longest, allowed = 64, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.@"
	if name == "" || len(name) > longest || strings.Trim(name, allowed) != "" {
		return fmt.Errorf("the user must have 1 to %d letters, digits and characters of -_.@", longest)
	}
	return nil
}

// CheckPassword does not quote the password.
func CheckPassword(password string) error {
	switch {
	case password == "":
		return errors.New("the password is empty")
	case len(password) > maxPassword || strings.ContainsFunc(password, unicode.IsControl):
		return fmt.Errorf("the password must be one line of up to %d bytes", maxPassword)
	}
	return nil
}

// PasswordInSecret returns the value of a SiteLogin's secret without its line break.
func PasswordInSecret(value []byte) (string, error) {
	password := strings.TrimRight(string(value), "\r\n")
	return password, CheckPassword(password)
}

// WithPasswordID gives the logins their ID. hash must have a secret key, or everybody could test guesses.
func (s Service) WithPasswordID(hash func([]byte) string) Service {
	if len(s.Password) == 0 {
		return s
	}
	s.Routes = slices.Clone(s.Routes)
	for i := range s.Routes {
		s.Routes[i].Login.ID = hash(append([]byte("password "), s.Password...))
	}
	return s
}
