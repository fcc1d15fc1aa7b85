package unzip

import (
	"archive/zip"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/glob"
)

// cutExcluded takes -x out of the arguments, with all patterns up to the next option.
func cutExcluded(args []string) (rest, excluded []string) {
	isExcluding := false
	for i, arg := range args {
		switch {
		case arg == "--":
			return append(rest, args[i:]...), excluded
		case arg == "-x":
			isExcluding = true
		case isExcluding && !strings.HasPrefix(arg, "-"):
			excluded = append(excluded, arg)
		default:
			isExcluding = false
			rest = append(rest, arg)
		}
	}
	return rest, excluded
}

// withMembers opens the archive that the first operand names. It gives use the members that match any
// further operand and are not excluded.
func withMembers(operands, excluded []string, use func([]*zip.File) error) error {
	if len(operands) == 0 {
		return cli.Usagef("expected a zip file")
	}
	r, err := zip.OpenReader(operands[0])
	if errors.Is(err, fs.ErrNotExist) { // Info-ZIP lets the suffix be left out
		r, err = zip.OpenReader(operands[0] + ".zip")
	}
	if err != nil {
		return cli.ExitWith(exitNoArchive, cli.Cannot("read", operands[0], err))
	}
	defer func() { _ = r.Close() }()
	patterns := operands[1:]
	unmatched := slices.Clone(patterns)
	var members []*zip.File
	for _, member := range r.File {
		matches := func(pattern string) bool { return glob.Match(pattern, member.Name, false) }
		unmatched = slices.DeleteFunc(unmatched, matches)
		isIncluded := len(patterns) == 0 || slices.ContainsFunc(patterns, matches)
		if isIncluded && !slices.ContainsFunc(excluded, matches) {
			members = append(members, member)
		}
	}
	if err := use(members); err != nil {
		return err
	}
	if len(unmatched) > 0 {
		return cli.ExitWith(exitNoMatch, cli.Cannot("find", unmatched[0], errors.New("it is not in the archive")))
	}
	return nil
}

// hasUnixMode reports whether a member has permissions of its own. Info-ZIP applies the umask only to the others.
func hasUnixMode(member *zip.File) bool {
	const unix = 3 // section 4.4.2 of APPNOTE.TXT
	return member.CreatorVersion>>8 == unix
}

// modified returns a member's time in whole seconds. The library calls the time of MS-DOS UTC, which is local time.
func modified(member *zip.File) time.Time {
	t := member.Modified
	if t.Location() == time.UTC {
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, time.Local)
	}
	return t.Truncate(time.Second).Local()
}
