// Package sh is the applet sh: command line in, package shell runs it. As a login shell
// it is called "-sh". It reads its arguments by itself, because sh's are not like those
// of other tools: +e, -euo pipefail, and all that follows a script's name is the script's.
package sh

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/tools/shell"
)

// A call is what the command line asks for.
type call struct {
	options     []string // for `set`
	command     bool     // -c
	login       bool
	noProfile   bool
	interactive bool
	stdin       bool   // -s
	about       string // --help or --version
	rest        []string
}

// Main is the applet.
func Main(c *cli.Call) error {
	debug.SetGCPercent(300) // a script has a small heap and much garbage
	o := c.Options("[-c COMMAND | FILE] [ARG...]", "sh -c 'ls *.log | wc -l'\nsh -eu script.sh first second")
	if len(c.Args) == 2 && c.Args[0] == "--resume" {
		code, err := shell.Resume(c.Args[1], config(c, nil))
		if err != nil {
			return cli.ExitWith(cli.ExitUsage, err)
		}
		return cli.Exit(code)
	}
	described(o)
	asked, err := parse(c.Args)
	if err != nil {
		return err
	}
	if asked.about != "" {
		c.Args = []string{asked.about}
		_, err := o.Parse()
		return err
	}
	asked.login = asked.login || strings.HasPrefix(os.Args[0], "-")
	return cli.Exit(run(c, asked))
}

// described declares the options for --help; parse takes them.
func described(o *cli.Options) {
	var no bool
	for _, option := range []struct {
		letter rune
		help   string
	}{
		{'c', "run COMMAND; the following arguments are $0, $1, ..."},
		{'s', "read commands from standard input, with ARGs as $1, $2, ..."},
		{'i', "force an interactive shell"},
		{'l', "be a login shell: read /etc/profile and ~/.profile"},
		{'e', "exit at the first command that fails"},
		{'u', "treat a variable that is not set as an error"},
		{'x', "print each command before it runs"},
		{'n', "check the syntax without running commands"},
		{'f', "do not expand file names"},
		{'o', "NAME: set an option by its name, as in -o pipefail"},
	} {
		o.Flag(&no, option.letter, "", option.help)
	}
}

func parse(args []string) (call, error) {
	var asked call
	for len(args) > 0 && len(args[0]) > 1 && (args[0][0] == '-' || args[0][0] == '+') {
		word := args[0]
		args = args[1:]
		if word == "--" {
			break
		}
		if word == "--help" || word == "--version" {
			return call{about: word}, nil
		}
		if word == "--login" {
			asked.login = true
			continue
		}
		if word == "--noprofile" || word == "--norc" { // no rc file is read in any case
			asked.noProfile = asked.noProfile || word == "--noprofile"
			continue
		}
		sign := word[:1]
		for _, letter := range word[1:] {
			switch letter {
			case 'c':
				asked.command = true
			case 's':
				asked.stdin = true
			case 'i':
				asked.interactive = true
			case 'l':
				asked.login = true
			case 'o', 'O':
				if len(args) == 0 {
					return asked, cli.Usagef("option -%c needs an argument; see 'sh --help'", letter)
				}
				asked.options = append(asked.options, sign+string(letter), args[0])
				args = args[1:]
			default:
				if !strings.ContainsRune("aCefmnuvxETP", letter) {
					return asked, cli.Usagef("unknown option %s%c; see 'sh --help'", sign, letter)
				}
				asked.options = append(asked.options, sign+string(letter))
			}
		}
	}
	if len(args) > 0 && args[0] == "-" { // an old way to end the options
		args = args[1:]
	}
	if asked.command && len(args) == 0 {
		return asked, cli.Usagef("option -c needs an argument; see 'sh --help'")
	}
	asked.rest = args
	return asked, nil
}

func config(c *cli.Call, params []string) shell.Config {
	return shell.Config{
		Name: c.Name, Bash: c.Name == "bash", Params: params, Env: os.Environ(),
		Nearest: func(name string, known []string) string {
			table := make(cli.Table, len(known))
			for i := range known {
				table[i].Name = known[i]
			}
			return table.NearestCommand(name)
		},
	}
}

func run(c *cli.Call, asked call) int {
	set := config(c, asked.rest)
	var script *os.File
	command := ""
	switch {
	case asked.command:
		command, set.Params = asked.rest[0], asked.rest[1:]
		if len(set.Params) > 0 {
			set.Name, set.Params = set.Params[0], set.Params[1:]
		}
	case len(asked.rest) > 0 && !asked.stdin:
		var err error
		if script, err = open(asked.rest[0]); err != nil {
			fmt.Fprintf(c.Err, "sh: %v\n", cli.Cannot("open", asked.rest[0], err))
			return cli.ExitNotFound
		}
		set.Name, set.Params = asked.rest[0], asked.rest[1:]
	default:
		set.Prompts = asked.interactive || tty.Is(0) && tty.Is(2)
	}
	sh := shell.New(set)
	if script == nil {
		sh.WithoutScript()
	}
	if _, _, err := sh.Set(asked.options); err != nil {
		fmt.Fprintf(c.Err, "sh: %v\n", err)
		return cli.ExitUsage
	}
	if asked.login && !asked.noProfile {
		sh.ReadProfile()
	}
	switch {
	case sh.Exited():
	case asked.command:
		sh.RunLast(strings.NewReader(command))
	case script != nil:
		sh.Run(script)
	case set.Prompts:
		interact(sh)
	default:
		sh.Run(sh.Input())
	}
	return sh.Exit()
}

// open opens a script, at a descriptor that its own redirections do not reach.
func open(name string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, errors.New("it is a directory")
	}
	return f, nil
}
