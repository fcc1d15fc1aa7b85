package become

import (
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/login/become"
)

// Sudo is become with sudo's command line.
func Sudo(c *cli.Call) error {
	var request become.Request
	socket := defaultSocket
	var shell, forget bool
	o := c.Options("[NAME=VALUE...] [COMMAND [ARGUMENT...]]", "sudo systemctl restart docker\nsudo -i")
	o.StopAtOperand()
	o.Value(&request.User, 'u', "user", "USER", "run as USER instead of root")
	o.Value(&request.Group, 'g', "group", "GROUP", "run with GROUP as the primary group")
	o.Flag(&request.InHome, 'i', "login", "run a login shell in the user's home directory")
	o.Flag(&shell, 's', "shell", "run a shell")
	o.Flag(&request.KeepEnviron, 'E', "", "keep the environment, except for what sudoers deletes")
	preserve := func(names string) error {
		request.KeepEnviron = request.KeepEnviron || names == ""
		for name := range strings.SplitSeq(names, ",") {
			if value, isSet := os.LookupEnv(name); isSet {
				request.Set = append(request.Set, name+"="+value)
			}
		}
		return nil
	}
	o.Func(preserve, 0, "preserve-env", "[NAME,...]", "keep these variables; without any, the same as -E")
	o.Flag(&request.List, 'l', "list", "list what the caller may run, or check COMMAND")
	o.Value(&request.About, 'U', "other-user", "USER", "with -l: ask about USER")
	o.Flag(&request.Validate, 'v', "validate", "only check that the caller is allowed")
	o.Flag(new(bool), 'n', "non-interactive", "do not prompt (always the case)")
	o.Flag(new(bool), 'S', "stdin", "read the password from standard input (none is needed)")
	o.Flag(&request.SetHome, 'H', "set-home", "set HOME to the user's, even with -E")
	o.Flag(&forget, 'k', "reset-timestamp", "forget cached credentials (there are none)")
	o.Flag(&forget, 'K', "remove-timestamp", "the same")
	o.Value(new(string), 'p', "prompt", "TEXT", "password prompt (never shown)")
	o.Value(&socket, 0, "socket", "FILE", "socket of the become service")
	command, err := parse(c, o)
	if err != nil {
		return err
	}
	if request.About != "" && !request.List {
		return cli.Usagef("cannot use -U without -l")
	}
	for len(command) > 0 && strings.Index(command[0], "=") > 0 && command[0][0] != '/' {
		request.Set, command = append(request.Set, command[0]), command[1:]
	}
	switch {
	case request.Validate || request.List:
	case len(command) > 0 && request.InHome:
		command = append([]string{"sh", "-lc", `"$@"`, "sh"}, command...)
	case len(command) > 0 && shell:
		command = append([]string{"sh", "-c", `"$@"`, "sh"}, command...)
	case len(command) > 0 || request.InHome || shell:
	case forget:
		return nil
	default:
		return cli.Usagef("missing command; 'sudo -i' opens a shell")
	}
	request.Command = command
	result, err := ask(c, socket, request)
	if err != nil {
		return cli.ExitWith(max(result.Code, cli.ExitFailure), err)
	}
	return cli.Exit(result.Code)
}

// parse is Parse with the -h and -V of the originals. ShortHelp would take a command or a user
// named help for a request for it.
func parse(c *cli.Call, o *cli.Options) ([]string, error) {
	var wantsHelp, wantsVersion bool
	o.Flag(&wantsHelp, 'h', "", "print this help")
	o.Flag(&wantsVersion, 'V', "", "print the version")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return nil, err
	case !wantsHelp && !wantsVersion:
		return operands, nil
	case len(operands) > 0:
		return nil, cli.Usagef("-h and -V take no operand")
	case wantsHelp:
		return nil, o.PrintHelp()
	}
	return nil, c.PrintVersion()
}
