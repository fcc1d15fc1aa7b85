package box

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// outputAfterVerb turns `box -o json image ls` into `box image ls --format json`. Docker's parser
// knows an option only behind its command.
func outputAfterVerb(root *cobra.Command, args []string) []string {
	var global, format []string
	rest := args
	for len(rest) > 0 && strings.HasPrefix(rest[0], "-") {
		name, value, joined := strings.Cut(rest[0], "=")
		isOutput := name == "-o" || name == "--output"
		valueFollows := !joined && (isOutput || takesValue(root, name))
		words := 1
		if valueFollows && len(rest) > 1 {
			words, value = 2, rest[1]
		}
		if isOutput {
			format = []string{"--format", value}
		} else {
			global = append(global, rest[:words]...)
		}
		rest = rest[words:]
	}
	verbs := countVerbs(root, rest)
	if format == nil || verbs == 0 {
		return args
	}
	return slices.Concat(global, rest[:verbs], format, rest[verbs:])
}

func takesValue(root *cobra.Command, option string) bool {
	flag := root.Flags().Lookup(strings.TrimPrefix(option, "--"))
	if len(option) == len("-H") {
		flag = root.Flags().ShorthandLookup(option[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}

// countVerbs returns how many of the first arguments name a command and its subcommands.
func countVerbs(parent *cobra.Command, args []string) int {
	for _, command := range parent.Commands() {
		if len(args) > 0 && (command.Name() == args[0] || command.HasAlias(args[0])) {
			return 1 + countVerbs(command, args[1:])
		}
	}
	return 0
}
