// Package gitsource has what a cluster stores about the Git repository that it follows, and the rules for that. It does no I/O.
// `nodectl follow` writes the Settings, and package gitsync on one replica writes the State and the Details.
package gitsource

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"
	"unicode"
)

// The bounds of Settings.Interval, and its default.
const (
	MinInterval     = time.Second
	DefaultInterval = time.Minute
	MaxInterval     = 24 * time.Hour
)

// MaxKeys bounds the bytes of each of the CA, the host keys and the signers.
const MaxKeys = 256 << 10

// Settings say what a cluster follows. Every role may read them, so they have no credential.
type Settings struct {
	URL      string        `json:"url"`
	Branch   string        `json:"branch,omitempty"` // empty for the repository's default branch
	Path     string        `json:"path,omitempty"`   // of the directory to apply; empty for the top
	Interval time.Duration `json:"interval"`

	Secret   string   `json:"secret,omitempty"`   // the name of the cluster's secret with the token or the SSH key
	CA       string   `json:"ca,omitempty"`       // in PEM; it replaces the node's CAs
	HostKeys []string `json:"hostKeys,omitempty"` // each as in authorized_keys
	Signers  Signers  `json:"signers,omitzero"`
	SOPSKey  string   `json:"sopsKey,omitempty"` // the name of the cluster's secret with the age keys for files of SOPS
	// Context is the name by which the operator knows the cluster. A Compose project may insist on one.
	Context string `json:"context,omitempty"`

	// IsPaused says that no replica polls, or stores a revision.
	IsPaused bool `json:"paused,omitempty"`

	// Version rises with each change.
	Version int `json:"version"`
	// Request rises whenever an operator wants the newest commit to be applied again.
	Request  int      `json:"request"`
	Approval Approval `json:"approval,omitzero"`
}

// Signers are the keys of which one must have signed a commit. If there are none, no signature is needed.
type Signers struct {
	SSH []string `json:"ssh,omitempty"` // each as in authorized_keys
	PGP []string `json:"pgp,omitempty"` // armored blocks of public keys
}

// Count returns the number of SSH keys and PGP blocks.
func (s Signers) Count() int { return len(s.SSH) + len(s.PGP) }

// An Approval is an operator's consent to some risks.
type Approval struct {
	Risks []string `json:"risks"` // their IDs
}

// Source names the directory that is followed.
func (s Settings) Source() string {
	branch := "default branch"
	if s.Branch != "" {
		branch = "branch " + s.Branch
	}
	return fmt.Sprintf("%s, %s, directory %s", s.URL, branch, cmp.Or(s.Path, "."))
}

// Ref returns the full name of the branch.
func (s Settings) Ref() string {
	if s.Branch == "" {
		return "HEAD"
	}
	return "refs/heads/" + s.Branch
}

// Check refuses settings that cannot work, or of which one would have no effect.
func (s Settings) Check() error {
	l, err := ParseURL(s.URL)
	switch {
	case err != nil:
		return err
	case !isBranch(s.Branch):
		return fmt.Errorf("%.80q is not the name of a branch", s.Branch)
	case !isDirectory(s.Path):
		return fmt.Errorf("--path %.80q is no directory in the repository; write it from the top, as in clusters/production", s.Path)
	case s.Interval < MinInterval || s.Interval > MaxInterval:
		return errors.New("--interval has to be between 1s and 24h")
	case l.IsSSH && len(s.HostKeys) == 0:
		return errors.New("SSH needs the server's host key; give --known-hosts FILE")
	case l.IsSSH && s.Secret == "":
		return errors.New("SSH needs a private key; store it with 'nodectl secret set', and name it with --secret")
	case l.IsSSH && s.CA != "":
		return errors.New("--ca is only for HTTPS")
	case !l.IsSSH && len(s.HostKeys) > 0:
		return errors.New("--known-hosts is only for SSH")
	}
	return nil
}

// isBranch follows git-check-ref-format(1), as far as the protocol depends on it. The empty name is the default branch.
func isBranch(name string) bool {
	isOdd := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(` ~^:?*[\`, r) }
	return name == "" || len(name) <= 255 && fs.ValidPath(name) && !strings.Contains(name, "..") && !strings.ContainsFunc(name, isOdd)
}

func isDirectory(path string) bool {
	return path == "" || len(path) <= 1024 && fs.ValidPath(path) && !strings.ContainsFunc(path, unicode.IsControl)
}

// Requesting returns the settings that have the newest commit applied again, without a consent.
func (s Settings) Requesting() Settings {
	s.Request, s.Approval = s.Request+1, Approval{}
	return s
}

// ForURL returns the settings that a URL begins with. Another server gets neither the credential nor the trust of the last one,
// but a signature stays required, and the branch and the path stay. So does the key for SOPS, which no server gets.
func (s Settings) ForURL(url string) Settings {
	if url == s.URL {
		return s
	}
	s.URL, s.Interval = url, cmp.Or(s.Interval, DefaultInterval)
	s.Secret, s.CA, s.HostKeys = "", "", nil
	return s
}
