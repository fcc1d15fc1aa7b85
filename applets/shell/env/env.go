// Package env is the applets env and printenv.
package env

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main runs a program in a changed environment, or prints the environment.
func Main(c *cli.Call) error {
	var empty, zero bool
	var unset []string
	var dir, split string
	o := c.Options("[NAME=VALUE...] [PROGRAM [ARGUMENT...]]", "env TZ=UTC date\nenv -i /bin/sh")
	o.StopAtOperand()
	o.Flag(&empty, 'i', "ignore-environment", "start with an empty environment")
	o.Func(func(name string) error { unset = append(unset, name); return nil }, 'u', "unset", "NAME", "unset NAME; repeatable")
	o.Value(&dir, 'C', "chdir", "DIR", "run the program in DIR")
	o.Value(&split, 'S', "split-string", "TEXT", "split TEXT into arguments, for shebang lines")
	o.Flag(&zero, '0', "null", "end each line with a NUL, not a newline")
	args, err := o.Parse()
	if err != nil {
		return err
	}
	args = append(strings.Fields(split), args...)
	if len(args) > 0 && args[0] == "-" {
		empty, args = true, args[1:]
	}
	environment := os.Environ()
	if empty {
		environment = nil
	}
	remove := func(name string) {
		environment = slices.DeleteFunc(environment, func(e string) bool { return strings.HasPrefix(e, name+"=") })
	}
	for _, name := range unset {
		remove(name)
	}
	for len(args) > 0 && strings.Contains(args[0], "=") {
		name, _, _ := strings.Cut(args[0], "=")
		remove(name)
		environment = append(environment, args[0])
		args = args[1:]
	}
	if len(args) == 0 {
		for _, entry := range environment {
			fmt.Fprintf(c.Out, "%s%c", entry, ending(zero))
		}
		return nil
	}
	return run(args, environment, dir)
}

func ending(zero bool) byte {
	if zero {
		return 0
	}
	return '\n'
}

// run replaces this process with a program, which PATH of its own environment finds.
func run(args, environment []string, dir string) error {
	if dir != "" {
		if err := os.Chdir(dir); err != nil {
			return cli.ExitWith(125, cli.Cannot("enter", dir, err))
		}
	}
	for _, entry := range environment {
		if path, ok := strings.CutPrefix(entry, "PATH="); ok {
			os.Setenv("PATH", path)
		}
	}
	path, err := cli.FindProgram(args[0])
	if err != nil {
		return err
	}
	return cli.CannotRun(args[0], syscall.Exec(path, args, environment))
}

// Print prints the values of variables, or all of them.
func Print(c *cli.Call) error {
	var zero bool
	o := c.Options("[NAME...]", "printenv HOME")
	o.Flag(&zero, '0', "null", "end each line with a NUL, not a newline")
	names, err := o.Parse()
	if err != nil {
		return err
	}
	if len(names) == 0 {
		for _, entry := range os.Environ() {
			fmt.Fprintf(c.Out, "%s%c", entry, ending(zero))
		}
	}
	var missing error
	for _, name := range names {
		value, ok := os.LookupEnv(name)
		if !ok {
			missing = cli.Exit(cli.ExitFailure)
			continue
		}
		fmt.Fprintf(c.Out, "%s%c", value, ending(zero))
	}
	return missing
}
