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
	otherAge  age = iota // 0.9.0, or no image of corebox
	before090            // its nodes have to go by way of 0.9.0
	after090
)

func ageOf(root fs.FS) age {
	has := func(name string) bool {
		_, err := fs.Stat(root, name)
		return err == nil
	}
	switch {
	case has("usr/lib/corebox/upgrades-from"):
		return after090
	case has("usr/lib/systemd/system/corebox.target") && !has("usr/lib/systemd/system/updated.timer"):
		return before090
	}
	return otherAge
}

// checkAges refuses a step that would take the nodes of a channel past 0.9.0.
func (s step) checkAges(old, next age) error {
	if old != before090 || next != after090 {
		return nil
	}
	const format = "cannot offer %s after %s on %s: a node with %[2]s must not take it, because %[4]w; publish that release with --required"
	return fmt.Errorf(format, s.name, s.previous.image.Version, strings.Join(s.channels, " and "), version.ErrTooOld)
}
