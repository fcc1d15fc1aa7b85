package sudopolicy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/glob"
)

// An Environment is what a caller has, and asks for.
type Environment struct {
	Own     []string
	Set     []string // NAME=VALUE on the command line
	Keep    bool     // -E
	SetHome bool     // -H, or -i
}

// Environ returns the variables that pass to the command, to be laid over those of the target.
func (g Grant) Environ(e Environment) (passed []string, err error) {
	if e.Keep && !g.setenv {
		return nil, errors.New("sudoers does not let you preserve the environment; the rule lacks SETENV")
	}
	keepsAll := e.Keep || !g.settings.flag("env_reset", true)
	setsHome := e.SetHome || g.settings.flag("always_set_home", false)
	for _, variable := range e.Own {
		name, _, _ := strings.Cut(variable, "=")
		isIdentity := among("PATH USER LOGNAME", name) || name == "HOME" && setsHome
		if !isIdentity && g.settings.passes(variable, keepsAll) {
			passed = append(passed, variable)
		}
	}
	var refused []string
	for _, variable := range e.Set {
		name, _, _ := strings.Cut(variable, "=")
		if !g.setenv && (name == "PATH" || !g.settings.passes(variable, keepsAll)) {
			refused = append(refused, name)
		}
	}
	if refused != nil {
		return nil, fmt.Errorf("sudoers does not let you set %s; the rule lacks SETENV", strings.Join(refused, ", "))
	}
	return append(passed, e.Set...), nil
}

func (s *settings) passes(variable string, keepsAll bool) bool {
	name, value, ok := strings.Cut(variable, "=")
	fits := func(pattern string) bool {
		if strings.Contains(pattern, "=") {
			return glob.Match(pattern, variable, false)
		}
		return glob.Match(pattern, name, false)
	}
	isFunction := strings.HasPrefix(value, "()")
	switch {
	case !ok || isFunction || strings.Contains(variable, "\x00"):
		return false
	case keepsAll && slices.ContainsFunc(s.remove, fits):
		return false
	case slices.ContainsFunc(s.check, fits) && name == "TZ":
		return isZone(value)
	case slices.ContainsFunc(s.check, fits):
		return !strings.ContainsAny(value, "/%")
	}
	return keepsAll || slices.ContainsFunc(s.keep, fits)
}

// isZone reports whether a value of TZ can name no file outside the time zone database.
func isZone(value string) bool {
	value = strings.TrimPrefix(value, ":")
	isPrintable := !strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r > '~' })
	return isPrintable && !strings.HasPrefix(value, "/") && !strings.Contains(value, "..")
}
