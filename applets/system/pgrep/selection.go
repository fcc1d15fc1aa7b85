package pgrep

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// A selection is what pgrep and pkill choose by. All that is given must be true.
type selection struct {
	full, exact, ignoreCase, invert, newest, oldest bool
	users, realUsers, groups, parents, sessions     []string
	terminals                                       []string
}

func (s *selection) options(o *cli.Options) {
	o.Flag(&s.full, 'f', "full", "match the whole command line, not only the name")
	o.Flag(&s.exact, 'x', "exact", "require an exact match")
	o.Flag(&s.ignoreCase, 'i', "ignore-case", "ignore case")
	o.Flag(&s.invert, 'v', "inverse", "select processes that do not match")
	o.Flag(&s.newest, 'n', "newest", "only the newest match")
	o.Flag(&s.oldest, 'o', "oldest", "only the oldest match")
	o.Value(&s.users, 'u', "euid", "USER", "with this effective user")
	o.Value(&s.realUsers, 'U', "uid", "USER", "with this real user")
	o.Value(&s.parents, 'P', "parent", "PID", "children of this process")
	o.Value(&s.groups, 'g', "pgroup", "PGID", "in this process group")
	o.Value(&s.sessions, 's', "session", "SID", "in this session")
	o.Value(&s.terminals, 't', "terminal", "TTY", "on this terminal")
}

type condition func(*proc.Process) bool

func (s *selection) matcher(patterns []string) (condition, error) {
	var all []condition
	switch len(patterns) {
	case 0:
	case 1:
		pattern, err := s.compile(patterns[0])
		if err != nil {
			return nil, cli.Usagef("invalid pattern %q: %w", patterns[0], err)
		}
		all = append(all, func(p *proc.Process) bool {
			if s.full && len(p.Args) > 0 {
				return pattern.MatchString(strings.Join(p.Args, " "))
			}
			return pattern.MatchString(p.Name)
		})
	default:
		return nil, cli.Usagef("expected one pattern: quote it if it has spaces")
	}
	for _, list := range []struct {
		texts []string
		read  func(string) (uint32, error)
		value func(*proc.Process) uint32
	}{
		{s.users, owner.UserID, func(p *proc.Process) uint32 { return p.EUID }},
		{s.realUsers, owner.UserID, func(p *proc.Process) uint32 { return p.UID }},
		{s.parents, number, func(p *proc.Process) uint32 { return uint32(p.Parent) }},
		{s.groups, number, func(p *proc.Process) uint32 { return uint32(p.Group) }},
		{s.sessions, number, func(p *proc.Process) uint32 { return uint32(p.Session) }},
	} {
		if len(list.texts) == 0 {
			continue
		}
		var wanted []uint32
		for _, text := range list.texts {
			n, err := list.read(text)
			if err != nil {
				return nil, cli.Usagef("cannot select processes: %w", err)
			}
			wanted = append(wanted, n)
		}
		all = append(all, func(p *proc.Process) bool { return slices.Contains(wanted, list.value(p)) })
	}
	if len(s.terminals) > 0 {
		names := proc.Root.Terminals()
		all = append(all, func(p *proc.Process) bool { return slices.Contains(s.terminals, names.Name(p.Terminal)) })
	}
	if len(all) == 0 {
		return nil, cli.Usagef("missing pattern, or an option such as -u")
	}
	return func(p *proc.Process) bool {
		return !slices.ContainsFunc(all, func(c condition) bool { return !c(p) })
	}, nil
}

func (s *selection) compile(pattern string) (*regexp.Regexp, error) {
	if s.exact {
		pattern = "^(" + pattern + ")$"
	}
	if s.ignoreCase {
		pattern = "(?i)" + pattern
	}
	return regexp.Compile(pattern)
}

func number(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("invalid PID %q", text)
	}
	return uint32(n), nil
}
