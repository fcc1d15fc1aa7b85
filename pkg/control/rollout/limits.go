package rollout

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// The limits of groups.
const (
	MaxDocument = 1 << 20 // bytes, with local files embedded
	MaxGroups   = 256
	MaxHistory  = 20 // revisions of a group, besides the stable revision
	MaxParallel = 1000
	MaxTimeout  = time.Hour
	MaxSoak     = 7 * 24 * time.Hour
	MaxHold     = 100 // nodes
)

// Digest names a document.
func Digest(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// IsHex reports whether a text has a length, and only the digits of a digest.
func IsHex(text string, length int) bool {
	return len(text) == length && strings.Trim(text, "0123456789abcdef") == ""
}

// CheckLimits refuses a revision whose name or rollout settings are out of bounds.
func CheckLimits(name string, r Revision) error {
	switch s := r.Strategy; {
	case s.Parallel < 1 || s.Parallel > MaxParallel:
		return fmt.Errorf("--parallel takes 1 to %d", MaxParallel)
	case s.Soak < 0 || s.Soak > MaxSoak:
		return fmt.Errorf("--soak takes 0s to %v", MaxSoak)
	case s.Soak > 0 && s.Canary.Number == 0:
		return errors.New("--soak is how long the canaries must stay healthy, so it needs --canary")
	case len(s.Hold) > MaxHold:
		return fmt.Errorf("--hold takes up to %d nodes", MaxHold)
	case min(r.Timeout, r.Allowance()) < time.Second || max(r.Timeout, r.Allowance()) > MaxTimeout:
		return fmt.Errorf("--timeout takes 1s to %v", MaxTimeout)
	case r.Settle < 0 || r.Settle >= min(r.Timeout, r.Allowance()):
		return fmt.Errorf("--settle, now %v, must be from 0 to less than --timeout, now %v", r.Settle, min(r.Timeout, r.Allowance()))
	}
	return registry.CheckName(name)
}
