// Package sftpoptions reads the arguments of internal-sftp and of sftp-server(8), for the SFTP
// server and for the check of sshd_config.
package sftpoptions

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Options are the settings of one SFTP session.
type Options struct {
	ReadOnly  bool
	Directory string   // to start in, with the tokens %d and %u; empty: the present one
	Umask     int      // -1: the present one
	Allowed   []string // requests; nil: all
	Denied    []string
	Logs      bool // each request that names a file is logged
	ToStderr  bool
	Facility  int // of syslog(3), shifted as in a priority
}

// Requests returns the names that -p and -P take.
func Requests() []string {
	return strings.Fields(`open close read write lstat fstat setstat fsetstat opendir readdir remove mkdir rmdir realpath stat
		rename readlink symlink posix-rename statvfs fstatvfs hardlink fsync lsetstat limits expand-path copy-data
		home-directory users-groups-by-id`)
}

// Parse reads options in the manner of getopt(3).
func Parse(args []string) (Options, error) {
	const auth = 4 << 3
	o := Options{Umask: -1, Facility: auth}
	for len(args) > 0 {
		letters, isOption := strings.CutPrefix(args[0], "-")
		if !isOption || letters == "" {
			return o, fmt.Errorf("unexpected argument %q of the SFTP server", args[0])
		}
		args = args[1:]
		for letters != "" {
			letter, value := letters[0], ""
			letters = letters[1:]
			if strings.IndexByte("dflpPu", letter) >= 0 {
				value, letters = letters, ""
				if value == "" && len(args) > 0 {
					value, args = args[0], args[1:]
				}
			}
			if err := o.set(letter, value); err != nil {
				return o, err
			}
		}
	}
	return o, nil
}

// set applies one option.
func (o *Options) set(letter byte, value string) (err error) {
	switch letter {
	case 'R':
		o.ReadOnly = true
	case 'e':
		o.ToStderr = true
	case 'd':
		o.Directory, err = value, checkDirectory(value)
	case 'f':
		o.Facility, err = Facility(value)
	case 'l':
		o.Logs, err = logsRequests(value)
	case 'p':
		o.Allowed, err = withRequests(o.Allowed, value)
	case 'P':
		o.Denied, err = withRequests(o.Denied, value)
	case 'u':
		mask, parseErr := strconv.ParseUint(value, 8, 32)
		if parseErr != nil || mask > 0o777 {
			return fmt.Errorf("%q is not an octal umask", value)
		}
		o.Umask = int(mask)
	default:
		return fmt.Errorf("unknown option -%c of the SFTP server", letter)
	}
	return err
}

// Facility returns the number of a syslog facility, shifted as in a priority.
func Facility(name string) (int, error) {
	numbers := map[string]int{"USER": 1, "DAEMON": 3, "AUTH": 4, "AUTHPRIV": 10}
	for i := range 8 {
		numbers[fmt.Sprint("LOCAL", i)] = 16 + i
	}
	number, ok := numbers[strings.ToUpper(name)]
	if !ok {
		return 0, fmt.Errorf("%q is not DAEMON, USER, AUTH, AUTHPRIV or LOCAL0 to LOCAL7", name)
	}
	return number << 3, nil
}

func checkDirectory(dir string) error {
	if dir == "" || strings.Contains(strings.NewReplacer("%%", "", "%d", "", "%u", "").Replace(dir), "%") {
		return fmt.Errorf("%q is not a directory with the tokens %%d and %%u", dir)
	}
	return nil
}

func logsRequests(level string) (bool, error) {
	levels := strings.Fields("QUIET FATAL ERROR INFO VERBOSE DEBUG DEBUG1 DEBUG2 DEBUG3")
	i := slices.Index(levels, strings.ToUpper(level))
	if i < 0 {
		return false, fmt.Errorf("%q is not one of %s", level, strings.Join(levels, ", "))
	}
	return i >= slices.Index(levels, "INFO"), nil
}

// withRequests adds a list to those of earlier options. It refuses a name that matches no request, for it would deny nothing.
func withRequests(earlier []string, text string) ([]string, error) {
	patterns := strings.Split(text, ",")
	for _, pattern := range patterns {
		matches := func(request string) bool { return fits(strings.TrimPrefix(pattern, "!"), request) }
		if !slices.ContainsFunc(Requests(), matches) {
			return nil, fmt.Errorf("%q is not an SFTP request; 'sftp-server -Q requests' lists them", pattern)
		}
	}
	return append(earlier, patterns...), nil
}

// Permits reports whether -p and -P let a request through.
func (o Options) Permits(request string) bool {
	return !isListed(o.Denied, request) && (o.Allowed == nil || isListed(o.Allowed, request))
}

func isListed(patterns []string, request string) bool {
	listed := false
	for _, pattern := range patterns {
		pattern, isNegated := strings.CutPrefix(pattern, "!")
		if fits(pattern, request) && isNegated {
			return false
		}
		listed = listed || fits(pattern, request)
	}
	return listed
}

func fits(pattern, request string) bool {
	matches, _ := path.Match(pattern, request) // a malformed pattern matches nothing
	return matches
}
