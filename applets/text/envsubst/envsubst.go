// Package envsubst is the applet envsubst.
package envsubst

import (
	"bufio"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main copies its input with the values of environment variables in place of $NAME and ${NAME}.
func Main(c *cli.Call) error {
	var lists bool
	o := c.Options("[VARIABLES]", "envsubst '$HOST $PORT' <app.conf.in >app.conf")
	o.Flag(&lists, 'v', "variables", "print the names in VARIABLES, and read no input")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 1:
		return cli.Usagef("expected all variables in one argument, as in '$HOST $PORT'")
	case lists && len(operands) == 0:
		return cli.Usagef("option -v needs VARIABLES")
	}
	var only []string
	expand(strings.Join(operands, ""), func(name, _ string) string {
		only = append(only, name)
		return ""
	})
	if lists {
		for _, name := range only {
			_, _ = c.Out.WriteString(name + "\n") // the final flush reports an error
		}
		return nil
	}
	value := func(name, written string) string {
		if len(operands) > 0 && !slices.Contains(only, name) {
			return written
		}
		return os.Getenv(name)
	}
	for input := bufio.NewReader(c.In); ; {
		line, readErr := input.ReadString('\n')
		if _, err := c.Out.WriteString(expand(line, value)); err != nil || readErr == io.EOF {
			return err
		}
		if readErr != nil {
			return cli.Cannot("read", "standard input", readErr)
		}
	}
}

// expand leaves all other forms, such as ${NAME:-default}, as they are.
func expand(text string, value func(name, written string) string) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "$")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		inside, braced := strings.CutPrefix(rest, "{")
		after := strings.TrimLeft(inside, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")
		name, closed := inside[:len(inside)-len(after)], true
		if braced {
			after, closed = strings.CutPrefix(after, "}")
		}
		if name == "" || name[0] <= '9' || !closed {
			out.WriteString("$")
			text = rest
			continue
		}
		out.WriteString(value(name, "$"+rest[:len(rest)-len(after)]))
		text = after
	}
}
