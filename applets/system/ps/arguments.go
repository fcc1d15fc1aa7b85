package ps

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/applets/system/ps/internal/column"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// arguments is what was typed in either style: POSIX options with a dash, and BSD letters
// without one.
type arguments struct {
	all, withTerminal, notLeaders, invert   bool
	pids, parents, commands, users, realIDs []string
	terminals, sessions                     []string

	format, sort                    []string
	full, extra, long, jobs, byUser bool
	forest, wide, noHeader          bool
	isBSD, anyTerminal, anyUser     bool // anyTerminal is x, anyUser is a
}

func (a *arguments) options(c *cli.Call) *cli.Options {
	o := c.Options("[aflujxw] [PID...]", "ps aux --sort=-rss\nps -ef\nps -o pid,user,args -C sshd")
	o.Flag(&a.all, 'e', "", "every process")
	o.Flag(&a.all, 'A', "", "every process")
	o.Flag(&a.withTerminal, 'a', "", "processes with a terminal, except session leaders")
	o.Flag(&a.notLeaders, 'd', "", "all but session leaders")
	o.Flag(&a.invert, 'N', "deselect", "negate the selection")
	o.Value(&a.pids, 'p', "pid", "PID", "select by PID")
	o.Value(&a.parents, 0, "ppid", "PID", "select by parent PID")
	o.Value(&a.commands, 'C', "", "NAME", "select by command name")
	o.Value(&a.users, 'u', "user", "USER", "select by effective user")
	o.Value(&a.realIDs, 'U', "User", "USER", "select by real user")
	o.Value(&a.terminals, 't', "tty", "TTY", "select by terminal")
	o.Value(&a.sessions, 's', "sid", "SID", "select by session")
	o.Value(&a.format, 'o', "format", "COLUMN", "show these columns; pid= has no header")
	o.Flag(&a.full, 'f', "", "more columns: user, parent, start, arguments")
	o.Flag(&a.extra, 'F', "", "like -f, with size and CPU")
	o.Flag(&a.long, 'l', "", "more columns: state, priority, size")
	o.Flag(&a.jobs, 'j', "", "more columns: process group, session")
	o.Value(&a.sort, 0, "sort", "COLUMN", "sort by this column; -rss is the largest first")
	o.Flag(&a.forest, 0, "forest", "show the process tree")
	o.Flag(&a.noHeader, 0, "no-headers", "omit the headings")
	o.Flag(&a.wide, 'w', "", "wide output: do not truncate lines")
	return o
}

// bsd reads letters without a dash, the arguments that they take, and PIDs.
func (a *arguments) bsd(operands []string) error {
	for i := 0; i < len(operands); i++ {
		word := operands[i]
		if word[:min(1, len(word))] >= "0" && word[:min(1, len(word))] <= "9" {
			a.pids = append(a.pids, strings.Split(word, ",")...)
			continue
		}
		a.isBSD = true
		for j, letter := range word {
			if target := a.takesArgument(letter); target != nil {
				value := word[j+1:]
				if value == "" {
					if i++; i == len(operands) {
						return cli.Usagef("option %c needs an argument; see 'ps --help'", letter)
					}
					value = operands[i]
				}
				*target = append(*target, strings.Split(value, ",")...)
				break
			}
			if err := a.letter(letter); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *arguments) takesArgument(letter rune) *[]string {
	return map[rune]*[]string{'o': &a.format, 'p': &a.pids, 'U': &a.users, 't': &a.terminals, 'k': &a.sort}[letter]
}

func (a *arguments) letter(letter rune) error {
	flags := map[rune]*bool{
		'a': &a.anyUser, 'x': &a.anyTerminal, 'u': &a.byUser, 'l': &a.long, 'j': &a.jobs,
		'f': &a.forest, 'w': &a.wide, 'h': &a.noHeader,
	}
	flag, ok := flags[letter]
	if !ok {
		return cli.Usagef("unknown option %c; see 'ps --help'", letter)
	}
	*flag = true
	return nil
}

// choose returns the processes that one of the conditions asks for. Without any it is
// those of the caller on the caller's terminal.
func (a *arguments) choose(all []*proc.Process, view *column.View) ([]*proc.Process, error) {
	self, err := view.Dir.Process(os.Getpid())
	if err != nil {
		return nil, err
	}
	var conditions []func(*proc.Process) bool
	add := func(f func(*proc.Process) bool) { conditions = append(conditions, f) }
	for _, list := range []struct {
		ids   []string
		value func(*proc.Process) int
	}{
		{a.pids, func(p *proc.Process) int { return p.PID }},
		{a.parents, func(p *proc.Process) int { return p.Parent }},
		{a.sessions, func(p *proc.Process) int { return p.Session }},
	} {
		for _, id := range list.ids {
			n, err := strconv.Atoi(id)
			if err != nil {
				return nil, cli.Usagef("invalid PID %q", id)
			}
			add(func(p *proc.Process) bool { return list.value(p) == n })
		}
	}
	if len(a.commands) > 0 {
		add(func(p *proc.Process) bool { return slices.Contains(a.commands, p.Name) })
	}
	for _, name := range a.users {
		uid, err := owner.UserID(name)
		if err != nil {
			return nil, fmt.Errorf("cannot list processes: %w", err)
		}
		add(func(p *proc.Process) bool { return p.EUID == uid })
	}
	for _, name := range a.realIDs {
		uid, err := owner.UserID(name)
		if err != nil {
			return nil, fmt.Errorf("cannot list processes: %w", err)
		}
		add(func(p *proc.Process) bool { return p.UID == uid })
	}
	for _, name := range a.terminals {
		name = strings.TrimPrefix(name, "/dev/")
		add(func(p *proc.Process) bool { return view.Terminals.Name(p.Terminal) == name })
	}
	leads := func(p *proc.Process) bool { return p.PID == p.Session }
	switch {
	case a.all:
		add(func(*proc.Process) bool { return true })
	case a.notLeaders:
		add(func(p *proc.Process) bool { return !leads(p) })
	case a.withTerminal:
		add(func(p *proc.Process) bool { return p.Terminal != 0 && !leads(p) })
	case a.anyUser || a.anyTerminal || len(conditions) == 0:
		add(func(p *proc.Process) bool {
			mine := p.EUID == self.EUID
			switch {
			case a.anyTerminal:
				return mine || a.anyUser
			case a.anyUser:
				return p.Terminal != 0
			}
			return mine && p.Terminal == self.Terminal && (p.Terminal != 0 || !a.isBSD)
		})
	}
	return slices.DeleteFunc(slices.Clone(all), func(p *proc.Process) bool {
		wanted := slices.ContainsFunc(conditions, func(f func(*proc.Process) bool) bool { return f(p) })
		return wanted == a.invert
	}), nil
}
