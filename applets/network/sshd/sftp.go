package sshd

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/login/sshd"
)

// SFTP serves files over standard input and output, as the user that it runs as.
func SFTP(c *cli.Call) error {
	var arguments []string
	var query string
	o := c.Options("", "sftp -D /usr/bin/sftp-server")
	option := func(letter rune, long, arg, help string) {
		add := func(value string) error { arguments = append(arguments, "-"+string(letter)+value); return nil }
		o.Func(add, letter, long, arg, help)
	}
	option('R', "read-only", "", "read-only mode")
	option('d', "directory", "DIR", "start in DIR; %d is the home directory and %u the user")
	option('u', "umask", "MASK", "umask for new files and directories")
	option('p', "allow", "REQUEST,...", "refuse all other requests")
	option('P', "deny", "REQUEST,...", "refuse these requests")
	option('l', "log-level", "LEVEL", "from INFO on, log each request that names a file")
	option('f', "log-facility", "FACILITY", "syslog facility (default: AUTH)")
	option('e', "stderr", "", "log to standard error")
	o.Value(&query, 'Q', "query", "requests", "list the requests")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	switch {
	case len(operands) > 0:
		return cli.Usagef("unexpected operand %q", operands[0])
	case query == "requests":
		_, err := fmt.Fprintln(c.Out, strings.Join(sshd.SFTPRequests(), "\n"))
		return err
	case query != "":
		return cli.Usagef("cannot list %q, only requests", query)
	}
	return sshd.ServeSFTP(arguments)
}
