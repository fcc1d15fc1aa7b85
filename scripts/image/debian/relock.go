package debian

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An Update is a pinned package of which the archive has another version.
type Update struct {
	Pinned, Current Package
	Security        bool // Current is in the security archive
	Downgrade       bool // Current is not newer
}

func (u Update) String() string {
	text := fmt.Sprintf("%s %s -> %s", u.Pinned.Asked(), u.Pinned.Version, u.Current.Version)
	switch {
	case u.Pinned.Version == u.Current.Version:
		return text + " (other contents)"
	case u.Downgrade:
		return text + " (downgrade)"
	case u.Security:
		return text + " (security)"
	}
	return text
}

// Updates compares a lock with the archive.
func (a *Archive) Updates(lock []Package) ([]Update, error) {
	names := lists.Map(lock, Package.Asked)
	current, err := a.Current(names...)
	if err != nil {
		return nil, err
	}
	var updates []Update
	for i, pinned := range lock {
		if current[i] == pinned {
			continue
		}
		security, err := a.isSecurityUpdate(current[i])
		if err != nil {
			return nil, err
		}
		updates = append(updates, Update{Pinned: pinned, Current: current[i], Security: security, Downgrade: !Older(pinned.Version, current[i].Version)})
	}
	return updates, nil
}

// Relock pins the current version of the named packages in a lock file, and reports each one
// that changes. It leaves the file alone if that would lower the version of a package that
// COREBOX_DEBIAN_DOWNGRADE does not name.
func (a *Archive) Relock(file, comment string, names []string, report io.Writer) error {
	lock, err := ReadLock(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	current, err := a.Current(names...)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(lock, func(p Package) bool { return !slices.Contains(names, p.Asked()) })
	updates, err := a.Updates(kept)
	if err != nil {
		return err
	}
	allowed := strings.Fields(os.Getenv("COREBOX_DEBIAN_DOWNGRADE"))
	var refused, lines []string
	for _, u := range updates {
		lines = append(lines, u.String()+"\n")
		if u.Downgrade && !slices.Contains(allowed, u.Pinned.Asked()) {
			refused = append(refused, u.Pinned.Asked())
		}
	}
	if _, err := io.WriteString(report, strings.Join(lines, "")); err != nil {
		return err
	}
	if len(refused) > 0 {
		return fmt.Errorf("cannot lower versions in %s: the mirror may be out of date; if Debian has withdrawn them, run make lock DOWNGRADE='%s'", file, strings.Join(refused, " "))
	}
	return WriteLock(file, comment, current)
}
