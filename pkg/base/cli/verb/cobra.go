package verb

import (
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Cobra rearranges a command line that was written for a program made with spf13/cobra.
// There options stand anywhere, also before the verb that they belong to, and a verb may be
// cut short as long as it is clear; urfave/cli wants whole verbs, and each option right
// behind its own. Everything behind "--" is an operand.
func Cobra(app *ucli.App, args []string) []string {
	levels, args := verbs(app, args)
	var operands []string
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		switch {
		case arg == "--":
			operands, args = append(operands, args...), nil
		case isOption(arg):
			args = take(levels, withSecondDash(levels, nil, arg), args)
		default:
			operands = append(operands, arg)
		}
	}
	if levels[len(levels)-1].wantsHelp() { // urfave/cli would take an operand for the topic
		operands = nil
	}
	var line []string
	for _, l := range levels {
		if l.name != "" {
			line = append(line, l.name)
		}
		line = append(line, l.options...)
	}
	if len(operands) > 0 {
		line = append(append(line, "--"), operands...)
	}
	return line
}

// verbs finds the verbs, which end with the first operand, and returns the other arguments.
func verbs(app *ucli.App, args []string) (levels []level, rest []string) {
	levels = []level{{flags: app.Flags}}
	commands := app.Commands
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if isOption(arg) && arg != "--" {
			arg = withSecondDash(levels, commands, arg)
			rest = append(rest, arg)
			if name, _, hasValue := split(arg); !hasValue && i+1 < len(args) && wantsValue(levels, commands, name) {
				i++
				rest = append(rest, args[i])
			}
			continue
		}
		command := find(commands, arg)
		if command == nil {
			return levels, append(rest, args[i:]...)
		}
		levels = append(levels, level{name: command.Name, flags: command.Flags, leaf: len(command.Subcommands) == 0, acts: command.Action != nil})
		commands = command.Subcommands
	}
	return levels, rest
}

func isOption(arg string) bool { return len(arg) > 1 && arg[0] == '-' }

// withSecondDash turns -wait into --wait, if there is such an option. Package flag takes both.
func withSecondDash(levels []level, commands []*ucli.Command, arg string) string {
	name, _, _ := strings.Cut(arg[1:], "=")
	known := slices.ContainsFunc(levels, func(l level) bool { return l.flag(name) != nil }) || hasOption(commands, name)
	if known && len(name) > 1 {
		return "-" + arg
	}
	return arg
}

// hasOption reports whether one of the commands, or one below them, has an option.
func hasOption(commands []*ucli.Command, name string) bool {
	return slices.ContainsFunc(commands, func(c *ucli.Command) bool {
		return level{flags: c.Flags}.flag(name) != nil || hasOption(c.Subcommands, name)
	})
}

// split takes an option apart: --write-out=json, -w=json or -wjson. What follows a short one
// may be others: -il.
func split(arg string) (name, value string, hasValue bool) {
	if long, ok := strings.CutPrefix(arg, "--"); ok {
		return strings.Cut(long, "=")
	}
	return arg[1:2], strings.TrimPrefix(arg[2:], "="), len(arg) > 2
}

// wantsValue looks at the verbs so far, and then at all that may follow.
func wantsValue(levels []level, commands []*ucli.Command, name string) bool {
	for _, l := range slices.Backward(levels) {
		if flag := l.flag(name); flag != nil {
			return !isBool(flag)
		}
	}
	return slices.ContainsFunc(commands, func(c *ucli.Command) bool {
		return wantsValue([]level{{flags: c.Flags}}, c.Subcommands, name)
	})
}

func isBool(flag ucli.Flag) bool {
	_, ok := flag.(*ucli.BoolFlag)
	return ok
}

// A level is the program or a verb, with the options found for it.
type level struct {
	name    string
	flags   []ucli.Flag
	options []string
	leaf    bool // it has no verbs below it
	acts    bool // it has an action, and so its options are not for the verbs below it
}

// spelling returns the name under which an option was first given. urfave/cli refuses one that
// comes under two names, also if it may be repeated.
func (l level) spelling(flag ucli.Flag, name string) string {
	for _, option := range l.options {
		earlier, _, _ := split(option)
		if slices.Contains(flag.Names(), earlier) {
			return earlier
		}
	}
	return name
}

func (l level) wantsHelp() bool {
	return l.leaf && (slices.Contains(l.options, "--help") || slices.Contains(l.options, "-h"))
}

func (l level) flag(name string) ucli.Flag {
	return lists.First(l.flags, func(flag ucli.Flag) bool { return slices.Contains(flag.Names(), name) })
}

// take puts the option arg, and the value that follows it in rest, to the innermost verb
// that has it. What nobody has goes to the last verb, whose parser then says so.
func take(levels []level, arg string, rest []string) []string {
	name, value, hasValue := split(arg)
	for i := range slices.Backward(levels) {
		l := &levels[i]
		flag := l.flag(name)
		wouldBeIgnored := l.acts && i < len(levels)-1
		if flag == nil || wouldBeIgnored {
			continue
		}
		name = l.spelling(flag, name)
		switch {
		case isBool(flag) && !hasValue:
			l.options = append(l.options, "--"+name)
			return rest
		case isBool(flag) && arg[1] != '-' && arg[2] != '=':
			l.options = append(l.options, "--"+name)
			return take(levels, "-"+value, rest)
		case !hasValue && len(rest) == 0:
			l.options = append(l.options, "--"+name)
			return nil
		case !hasValue:
			value, rest = rest[0], rest[1:]
		}
		l.options = append(l.options, "--"+name+"="+value)
		return rest
	}
	l := &levels[len(levels)-1]
	l.options = append(l.options, arg)
	return rest
}

// find returns the command that name means, by its whole name or a clear beginning.
func find(commands []*ucli.Command, name string) *ucli.Command {
	var found *ucli.Command
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
		if name != "" && strings.HasPrefix(c.Name, name) {
			if found != nil {
				return nil
			}
			found = c
		}
	}
	return found
}
