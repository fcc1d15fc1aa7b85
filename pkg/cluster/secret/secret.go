// Package secret is the cluster's side of secrets: their records in the store, the decision which
// node gets which, and the request by which a node asks a replica for them. Package delivery is
// the node's side. No error or log entry of either package has a value in it.
package secret

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// The limits of secrets.
const (
	MaxSize     = 64 << 10 // of a value, in bytes
	maxSecrets  = 256      // in a cluster
	maxRestarts = 16       // units, and containers, of one secret
	maxName     = 63
)

// DefaultMode lets only the owner read a secret's file.
const DefaultMode fs.FileMode = 0o400

// A Spec is all of a secret but its value.
type Spec struct {
	Name string `json:"name"`
	// Version changes with the value and the settings. It is random, because everybody may read
	// it, and a hash would let them test guesses.
	Version  string          `json:"version"`
	Updated  time.Time       `json:"updated"`
	Selector labels.Selector `json:"selector"`
	Owner    string          `json:"owner,omitempty"` // as chown takes it; empty for root
	Mode     fs.FileMode     `json:"mode"`
	Restart  Users           `json:"restart"`
}

// Users are what a node restarts when a secret's file changes.
type Users struct {
	Units      []string `json:"units,omitempty"`
	Containers []string `json:"containers,omitempty"`
}

// A Secret is the value of a key below layout.SecretValues.
type Secret struct {
	Spec
	Value []byte `json:"value"`
}

// An Index is the value of a key below layout.SecretIndex.
type Index struct {
	Version  string          `json:"version"`
	Selector labels.Selector `json:"selector"`
}

const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// isWord reports whether text is safe as the name of a file, in a unit's name, and as an argument.
func isWord(text string, limit int) bool {
	if text == "" || len(text) > limit {
		return false
	}
	return strings.Contains(alphanumeric, text[:1]) && strings.Trim(text, alphanumeric+"-_.") == ""
}

// CheckName accepts the name of a secret.
func CheckName(name string) error {
	if !isWord(name, maxName) {
		// The text is not repeated: it may be NAME=VALUE.
		return fmt.Errorf("invalid name of a secret: use up to %d letters, digits, '-', '_' and '.', and begin with a letter or digit", maxName)
	}
	return nil
}

// Check enforces the syntax and the limits.
func (s Secret) Check() error {
	if err := CheckName(s.Name); err != nil {
		return err
	}
	onlyExcludes := len(s.Selector) > 0 && s.Selector.Matches(nil)
	switch {
	case len(s.Value) == 0:
		return errors.New("the value is empty")
	case len(s.Value) > MaxSize:
		return fmt.Errorf("the value is larger than %d KiB", MaxSize>>10)
	case onlyExcludes:
		return fmt.Errorf("any node could earn the secret by joining without labels: add a KEY=VALUE or KEY to the selector %q", s.Selector)
	case !slices.Contains([]fs.FileMode{0o400, 0o440, 0o600, 0o640}, s.Mode):
		return fmt.Errorf("invalid mode %04o: use 0400, 0440, 0600 or 0640, and give the file an owner", uint32(s.Mode))
	case !isOwner(s.Owner):
		return fmt.Errorf("invalid owner %.80q: use USER, USER:GROUP or :GROUP, by name or number", s.Owner)
	}
	return s.Restart.check()
}

func isOwner(text string) bool {
	user, group, _ := strings.Cut(text, ":")
	for _, name := range []string{user, group} {
		if name != "" && !isWord(strings.TrimPrefix(name, "_"), 32) {
			return false
		}
	}
	return true
}

func (u Users) check() error {
	if len(u.Units) > maxRestarts || len(u.Containers) > maxRestarts {
		return fmt.Errorf("a secret can restart %d units and %[1]d containers", maxRestarts)
	}
	for _, unit := range u.Units {
		if err := service.CheckUnit(unit); err != nil {
			return err
		}
		if strings.TrimSuffix(unit, ".service") == "noded" {
			return errors.New("a secret cannot restart noded, which delivers it")
		}
	}
	for _, name := range u.Containers {
		if !isWord(name, 255) {
			return fmt.Errorf("%.80q is not the name of a container", name)
		}
	}
	return nil
}
