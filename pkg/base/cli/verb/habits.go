package verb

import (
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
)

// OptionsAnywhere lets an option stand before its verb, or behind the operands. Unlike Cobra, it
// does not accept a first verb that is cut short. It leaves the arguments of the verbs in literal
// as they are, for those that end with another program's command line.
func OptionsAnywhere(app *ucli.App, args []string, literal ...string) []string {
	args = HelpAsOption(app, args)
	levels, _ := verbs(app, args)
	if len(levels) < 2 {
		return args
	}
	first := app.Command(levels[1].name)
	if !slices.ContainsFunc(args, first.HasName) || slices.Contains(literal, first.Name) {
		return args
	}
	return Cobra(app, args)
}

// helpVerbAt returns the index of a "help" that stands in the place of a verb, or -1.
func helpVerbAt(commands []*ucli.Command, args []string) int {
	for i, arg := range args {
		named := slices.IndexFunc(commands, func(c *ucli.Command) bool { return c.HasName(arg) })
		if named < 0 && arg == "help" {
			return i
		}
		if named < 0 {
			break
		}
		command := commands[named]
		takesOperands := command.ArgsUsage != "" || len(command.Subcommands) == 0
		rest := args[i+1:]
		helpOfVerb := len(rest) > 1 && rest[0] == "help" && command.Command(rest[1]) != nil
		if takesOperands && !helpOfVerb {
			break
		}
		commands = command.Subcommands
	}
	return -1
}

// sections splits commands by their Category, in the order in which those first appear.
func sections(commands []*ucli.Command) (all [][]*ucli.Command) {
	for _, command := range commands {
		at := slices.IndexFunc(all, func(section []*ucli.Command) bool { return section[0].Category == command.Category })
		if at < 0 {
			at = len(all)
			all = append(all, nil)
		}
		all[at] = append(all[at], command)
	}
	return all
}

// describe returns the two columns of an option's line in the help.
func describe(flag ucli.Flag) (names, text string) {
	names, text, _ = strings.Cut(flag.String(), "\t")
	names, _, _ = strings.Cut(names, " [ ") // a repeatable option is shown twice
	first, _, several := strings.Cut(text, ", $")
	if several { // one variable is enough
		text = first + "]"
	}
	return names, strings.NewReplacer(" (default: false)", "", " (default: 0s)", "").Replace(text)
}
