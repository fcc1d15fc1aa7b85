// Package authorized reads authorized_keys (sshd(8), AUTHORIZED_KEYS FILE FORMAT): which
// keys may log in, and what each of them may do. It is pure; sshd hands it the text.
//
// An option that it does not know makes the line useless, for it may be a restriction.
// environment= is one of these: it would let a key choose what runs before its command.
package authorized

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// ErrUnlisted is the error for a key that no line has.
var ErrUnlisted = errors.New("the key is not listed")

// Rights are what somebody may do who logged in with a key.
type Rights struct {
	Command    string // runs in place of whatever is asked for
	Terminal   bool
	Forwarding bool
	Agent      bool
	Open       []string // host:port of where connections may be forwarded to; empty: anywhere
	Listen     []string // [host:]port of what may listen; empty: anything
	NoTouch    bool     // a FIDO key may sign without being touched
}

// all is what a key may do whose line has no options.
var all = Rights{Terminal: true, Forwarding: true, Agent: true}

type line struct {
	isCA       bool
	principals []string // nil: the user's name
	rights     Rights
	from       []string // patterns; nil: from anywhere
	expires    time.Time
}

// Find returns the rights of the first line that lets key in from an address. The error
// says why the last line with this key does not, or is ErrUnlisted.
func Find(text []byte, key ssh.PublicKey, from netip.Addr, now time.Time) (Rights, error) {
	return Login{From: from, Now: now}.Find(text, key)
}

func lines(text []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		number := 0
		for line := range bytes.Lines(text) {
			number++
			if !yield(number, line) {
				return
			}
		}
	}
}

func parse(options []string) (line, error) {
	l := line{rights: all}
	for _, option := range options {
		name, value, hasValue := strings.Cut(option, "=")
		name = strings.ToLower(name)
		if hasValue {
			text, ok := unquote(value)
			if !ok {
				return l, fmt.Errorf("%s= needs its value in quotes", name)
			}
			value = text
		}
		if err := l.set(name, value, hasValue); err != nil {
			return l, err
		}
	}
	if l.principals != nil && !l.isCA {
		return l, errors.New("principals= needs cert-authority")
	}
	return l, nil
}

func (l *line) set(name, value string, hasValue bool) (err error) {
	switch {
	case name == "command" && l.rights.Command != "", name == "from" && l.from != nil, name == "principals" && l.principals != nil:
		return fmt.Errorf("%s= is given twice", name)
	case name == "command" && hasValue:
		l.rights.Command = cmp.Or(value, ":") // an empty command is forced too, and does nothing
	case name == "principals" && hasValue:
		l.principals = strings.Split(value, ",")
	case name == "from" && hasValue:
		l.from = strings.Split(value, ",")
		if value != "" { // which matches nothing
			err = CheckPatterns(l.from)
		}
	case name == "expiry-time" && hasValue:
		var expires time.Time
		if expires, err = parseTime(value); err == nil && expires.Unix() <= 0 {
			return fmt.Errorf("expiry-time: %q is not after 1970", value)
		}
		if l.expires.IsZero() || expires.Before(l.expires) {
			l.expires = expires
		}
	case name == "permitopen" && hasValue:
		l.rights.Open = append(l.rights.Open, value)
		err = CheckTarget(value, false)
	case name == "permitlisten" && hasValue:
		l.rights.Listen = append(l.rights.Listen, value)
		err = CheckTarget(value, true)
	case hasValue:
		return fmt.Errorf("unknown option %s=", name)
	case name == "restrict":
		l.rights.Terminal, l.rights.Forwarding, l.rights.Agent = false, false, false
	case name == "cert-authority":
		l.isCA = true
	case name == "no-touch-required", name == "touch-required":
		l.rights.NoTouch = name == "no-touch-required"
	case name == "pty", name == "no-pty":
		l.rights.Terminal = name == "pty"
	case name == "port-forwarding", name == "no-port-forwarding":
		l.rights.Forwarding = name == "port-forwarding"
	case name == "agent-forwarding", name == "no-agent-forwarding":
		l.rights.Agent = name == "agent-forwarding"
	case slices.Contains([]string{"x11-forwarding", "no-x11-forwarding", "user-rc", "no-user-rc"}, name):
		// There is neither here.
	default:
		return fmt.Errorf("unknown option %s", name)
	}
	return err
}

func unquote(s string) (string, bool) {
	if len(s) < 2 || s[0] != '"' || s[len(s)-1] != '"' || strings.ContainsAny(strings.ReplaceAll(s[1:len(s)-1], `\"`, ""), "\"\x00") {
		return "", false
	}
	return strings.ReplaceAll(s[1:len(s)-1], `\"`, `"`), true
}

// parseTime reads YYYYMMDD[HHMM[SS]][Z].
func parseTime(s string) (time.Time, error) {
	digits, isUTC := strings.CutSuffix(s, "Z")
	place := time.Local
	if isUTC {
		place = time.UTC
	}
	for _, layout := range []string{"20060102", "200601021504", "20060102150405"} {
		if len(layout) == len(digits) {
			return time.ParseInLocation(layout, digits, place)
		}
	}
	return time.Time{}, fmt.Errorf("expiry-time: %q is no YYYYMMDD[HHMM[SS]][Z]", s)
}
