package release

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// An age places an image among corebox's releases. Its version does not, because owners number their own builds.
type age int

const (
	otherAge       age = iota // version.Previous, or no image of corebox
	beforePrevious            // its nodes have to go by way of version.Previous
	afterPrevious
)

func ageOf(root fs.FS) age {
	from, errOfFrom := fs.ReadFile(root, "usr/lib/corebox/upgrades-from") // version.Previous is the first to have it
	_, errOfTarget := fs.Stat(root, "usr/lib/systemd/system/corebox.target")
	switch {
	case strings.TrimSpace(string(from)) == version.Previous:
		return afterPrevious
	case errOfFrom != nil && errOfTarget == nil:
		return beforePrevious
	}
	return otherAge
}

// checkAges refuses a step that would take the nodes of a channel past version.Previous.
func (s step) checkAges(old, next age) error {
	if old != beforePrevious || next != afterPrevious {
		return nil
	}
	const format = "cannot offer %s after %s on %s: a node with %[2]s must not take it, because %[4]w; publish that release with --required"
	return fmt.Errorf(format, s.name, s.previous.image.Version, strings.Join(s.channels, " and "), version.ErrTooOld)
}
