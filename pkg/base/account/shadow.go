package account

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Secret is a line of shadow. Days count from 1970-01-01; -1 is an empty field.
type Secret struct {
	Name    string
	Hash    string // of the password; see HasPassword
	Changed int    // day of the last change; 0: it must be changed at the next login
	Min     int    // days that must pass before the next change
	Max     int    // days that a password lasts
	Warn    int    // days before that to warn
	Grace   int    // days after that in which it may still be changed
	Expires int    // the day from which the account is closed
	unused  string
}

// ReadSecrets reads etc/shadow below root, which only root can.
func ReadSecrets(root fs.FS) ([]Secret, error) {
	var secrets []Secret
	err := eachLine(root, "etc/shadow", 9, func(f []string) {
		s := Secret{Name: f[0], Hash: f[1], unused: f[8]}
		for i, days := range []*int{&s.Changed, &s.Min, &s.Max, &s.Warn, &s.Grace, &s.Expires} {
			n, err := strconv.Atoi(f[2+i])
			if err != nil || n < 0 {
				n = -1
			}
			*days = n
		}
		secrets = append(secrets, s)
	})
	return secrets, err
}

// FindSecret returns the line of a user; one without a line has no password.
func FindSecret(secrets []Secret, name string) Secret {
	i := slices.IndexFunc(secrets, func(s Secret) bool { return s.Name == name })
	if i < 0 {
		return Secret{Name: name, Hash: "!", Changed: -1, Min: -1, Max: -1, Warn: -1, Grace: -1, Expires: -1}
	}
	return secrets[i]
}

// HasPassword says whether any password opens the account. "*" and everything that begins
// with "!" fit none; an empty field is refused too, so that an accident in a file does not
// let anybody in. Keys are another matter: sshd does not look at the hash.
func (s Secret) HasPassword() bool { return strings.HasPrefix(s.Hash, "$") }

// Closed says whether the whole account is past its last day, for keys as well.
func (s Secret) Closed(now time.Time) bool { return s.Expires >= 0 && Day(now) >= s.Expires }

// PasswordState is how old a password is.
type PasswordState int

const (
	PasswordFresh PasswordState = iota
	PasswordMustChange
	PasswordTooOld // so old that it does not even serve for changing it
)

// Password tells the state of the password, and how many days are left when it is time to
// warn of its end, or -1.
func (s Secret) Password(now time.Time) (state PasswordState, daysLeft int) {
	switch left := s.Changed + s.Max - Day(now); {
	case s.Changed == 0:
		return PasswordMustChange, -1
	case s.Changed < 0 || s.Max < 0 || s.Max >= 99999:
		return PasswordFresh, -1
	case left < 0 && s.Grace >= 0 && -left > s.Grace:
		return PasswordTooOld, -1
	case left < 0:
		return PasswordMustChange, -1
	case left <= s.Warn:
		return PasswordFresh, left
	}
	return PasswordFresh, -1
}

// Day is the number that shadow has for a point in time.
func Day(t time.Time) int { return int(t.Unix() / (24 * 60 * 60)) }

// Replace returns the text of a shadow file with the line of one user changed, or added.
// All other lines stay as they are.
func (s Secret) Replace(text string) string {
	days := func(n int) string {
		if n < 0 {
			return ""
		}
		return strconv.Itoa(n)
	}
	line := fmt.Sprintf("%s:%s:%s:%s:%s:%s:%s:%s:%s\n", s.Name, s.Hash,
		days(s.Changed), days(s.Min), days(s.Max), days(s.Warn), days(s.Grace), days(s.Expires), s.unused)
	lines := slices.Collect(strings.Lines(text))
	i := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, s.Name+":") })
	if i >= 0 {
		lines[i] = line
		return strings.Join(lines, "")
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + line
}
