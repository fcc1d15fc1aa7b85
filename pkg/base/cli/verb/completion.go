package verb

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Completion returns a script that makes a shell complete the verbs and options of app,
// which is called name: for bash, zsh or fish.
func Completion(app *ucli.App, name, shell string) (string, error) {
	switch shell {
	case "bash":
		return bash(app, name), nil
	case "zsh":
		return "autoload -U +X compinit && compinit\nautoload -U +X bashcompinit && bashcompinit\n" + bash(app, name), nil
	case "fish":
		return fish(app, name), nil
	}
	return "", cli.Usagef("unsupported shell %q: use bash, zsh or fish", shell)
}

// A menu is what can follow the verbs typed so far.
type menu struct {
	typed    string // such as " member add"
	options  []string
	commands []*ucli.Command
}

func menus(app *ucli.App) []menu {
	global := options(app.Flags)
	var walk func(typed string, flags []ucli.Flag, commands []*ucli.Command) []menu
	walk = func(typed string, flags []ucli.Flag, commands []*ucli.Command) []menu {
		commands = slices.DeleteFunc(slices.Clone(commands), func(c *ucli.Command) bool { return c.Hidden })
		all := []menu{{typed, append(options(flags), global...), commands}}
		for _, c := range commands {
			all = append(all, walk(typed+" "+c.Name, c.Flags, c.Subcommands)...)
		}
		return all
	}
	return walk("", nil, app.Commands)
}

// known lists the sequences of verbs. The scripts skip every word that continues none of them,
// such as the value of an option.
func known(all []menu, separator string) string {
	return strings.Join(lists.Map(all, func(l menu) string { return strconv.Quote(l.typed) }), separator)
}

func bash(app *ucli.App, name string) string {
	var cases strings.Builder
	all := menus(app)
	for _, l := range all {
		words := l.options
		for _, c := range l.commands {
			words = append(words, c.Name)
		}
		fmt.Fprintf(&cases, "\t%q) choices=%q ;;\n", l.typed, strings.Join(words, " "))
	}
	function := "_" + strings.ReplaceAll(name, "-", "_")
	return fmt.Sprintf(`%s() {
	local typed= word choices
	for word in "${COMP_WORDS[@]:1:$((COMP_CWORD - 1))}"; do
		case "$typed $word" in %s) typed+=" $word" ;; esac
	done
	case $typed in
%s	esac
	COMPREPLY=($(compgen -W "$choices" -- "${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F %s %s
`, function, known(all, "|"), &cases, function, name)
}

func options(flags []ucli.Flag) []string {
	return lists.Map(flags, func(flag ucli.Flag) string { return "--" + flag.Names()[0] })
}

func fish(app *ucli.App, name string) string {
	var script strings.Builder
	all := menus(app)
	fmt.Fprintf(&script, `function __%s_after
	set -l typed ''
	for word in (commandline -opc)[2..-1]
		contains -- "$typed $word" %s; and set typed "$typed $word"
	end
	test "$typed" = "$argv[1]"
end
`, name, known(all, " "))
	literal := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	for _, l := range all {
		complete := fmt.Sprintf("complete -c %s -n '__%[1]s_after %q'", name, l.typed)
		for _, c := range l.commands {
			fmt.Fprintf(&script, "%s -f -a %s -d '%s'\n", complete, c.Name, literal(c.Usage))
		}
		if len(l.options) > 0 {
			fmt.Fprintln(&script, complete+strings.ReplaceAll(" "+strings.Join(l.options, " "), " --", " -l "))
		}
	}
	return script.String()
}
