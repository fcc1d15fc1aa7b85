package box

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// withHabits rewrites what all of corebox takes and Docker's parser does not: `box -o json image ls`
// becomes `box image ls --format json`, and `box image help ls` becomes `box help image ls`.
func withHabits(root *cobra.Command, args []string) ([]string, error) {
	var global, format []string
	var typed string
	rest := args
	for len(rest) > 0 && strings.HasPrefix(rest[0], "-") {
		name, value, joined := strings.Cut(rest[0], "=")
		if strings.HasPrefix(name, "-o") && name != "-o" {
			name, value, joined = "-o", rest[0][len("-o"):], true
		}
		isOutput := name == "-o" || name == "--output"
		valueFollows := !joined && (isOutput || takesValue(root, name))
		words := 1
		if valueFollows && len(rest) > 1 {
			words, value = 2, rest[1]
		}
		if isOutput {
			typed, format = name, []string{"--format", value}
		} else {
			global = append(global, rest[:words]...)
		}
		rest = rest[words:]
	}
	command, verbs := findVerbs(root, rest)
	verbMayFollow := command.HasSubCommands() && verbs < len(rest)
	asksForHelp := verbMayFollow && rest[verbs] == "help"
	switch {
	case verbs == 0:
		return args, nil
	case asksForHelp:
		return slices.Concat(global, []string{"help"}, rest[:verbs], rest[verbs+1:]), nil
	case format == nil:
		return args, nil
	case command.Flags().Lookup("format") == nil && !verbMayFollow && !command.DisableFlagParsing:
		return nil, fmt.Errorf("cannot use %s: '%s' has no output formats", typed, command.CommandPath())
	}
	return slices.Concat(global, rest[:verbs], format, rest[verbs:]), nil
}

func takesValue(root *cobra.Command, option string) bool {
	flag := root.Flags().Lookup(strings.TrimPrefix(option, "--"))
	if len(option) == len("-H") {
		flag = root.Flags().ShorthandLookup(option[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}

// findVerbs returns the command that the first arguments name, and how many they are.
func findVerbs(parent *cobra.Command, args []string) (*cobra.Command, int) {
	for _, command := range parent.Commands() {
		if len(args) > 0 && (command.Name() == args[0] || command.HasAlias(args[0])) {
			found, below := findVerbs(command, args[1:])
			return found, 1 + below
		}
	}
	return parent, 0
}
