// Package printf is the applets printf and echo.
package printf

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/printf"
)

// Main prints its arguments as a format says.
func Main(c *cli.Call) error {
	o := c.Options("FORMAT [ARGUMENT...]", `printf '%-10s %5d\n' disk 42 memory 7`)
	if len(c.Args) > 0 && !strings.HasPrefix(c.Args[0], "--") { // a format may begin with a dash
		return print(c, c.Args)
	}
	args, err := o.ParseSome("format")
	if err != nil {
		return err
	}
	return print(c, args)
}

func print(c *cli.Call, args []string) error {
	p := printf.Printer{Out: c.Out, Warn: c.Warn}
	return p.Print(args[0], args[1:])
}

// Echo prints its arguments. Only options that echo knows are options: all else is text.
func Echo(c *cli.Call) error {
	if len(c.Args) == 1 && c.Args[0] == "--version" {
		return c.PrintVersion()
	}
	var escapes, noNewline bool
	o := c.Options("[TEXT...]", `echo 'hello, world'`+"\n"+`echo -e 'one\ttwo'`)
	o.Flag(&noNewline, 'n', "", "print no newline at the end")
	o.Flag(&escapes, 'e', "", `interpret backslash escapes such as \n, \t and \033`)
	o.Func(func(string) error { escapes = false; return nil }, 'E', "", "", "do not interpret backslash escapes (default)")
	if len(c.Args) == 1 && c.Args[0] == "--help" {
		return o.PrintHelp()
	}
	args := c.Args
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' && strings.Trim(args[0][1:], "neE") == "" {
		for _, letter := range args[0][1:] {
			switch letter {
			case 'n':
				noNewline = true
			default:
				escapes = letter == 'e'
			}
		}
		args = args[1:]
	}
	text, stop := strings.Join(args, " "), false
	if escapes {
		text, stop = printf.Unescape(text)
	}
	c.Out.WriteString(text)
	if !noNewline && !stop {
		c.Out.WriteByte('\n')
	}
	return nil
}
