package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pborman/getopt/v2"

	"github.com/corebox-os/corebox/pkg/base/version"
)

var errHelp = errors.New("help was printed")

// Options declares what an applet takes and parses it as POSIX and GNU tools do:
// -la, -n5, -n 5, --lines=5, options after operands, "--" ends them.
type Options struct {
	call     *Call
	set      *getopt.Set
	operands string
	example  string
	help     []optionHelp
	posix    bool
	helpFlag rune
	operand  func(string)
}

type optionHelp struct{ names, text string }

// Options begins an applet's command line. operands is for the usage line, as in
// "[PATH...]"; example holds one or more typical calls, a line each.
func (c *Call) Options(operands, example string) *Options {
	return &Options{call: c, set: getopt.New(), operands: operands, example: example}
}

// Flag declares a switch. short or long may be zero, not both.
func (o *Options) Flag(value *bool, short rune, long, help string) {
	o.Value(value, short, long, "", help)
}

// Value declares an option with an argument, which help calls arg. value points to a
// string, an integer, a float, a time.Duration, a []string (may be given many times;
// commas split it), or is a getopt.Value. What it points to is the default.
func (o *Options) Value(value any, short rune, long, arg, help string) {
	o.set.FlagLong(value, long, short)
	o.help = append(o.help, optionHelp{optionNames(short, long, arg), help})
}

// Func declares an option that calls set each time it is given, for options that override
// each other: the last one wins. arg is "" for a switch and "[WHEN]" for an argument that
// may be left out; set gets "" then.
func (o *Options) Func(set func(value string) error, short rune, long, arg, help string) {
	option := o.set.FlagLong(setter(set), long, short)
	switch {
	case arg == "":
		option.SetFlag()
	case arg[0] == '[':
		option.SetOptional()
	}
	o.help = append(o.help, optionHelp{optionNames(short, long, arg), help})
}

type setter func(string) error

func (s setter) String() string { return "" }

func (s setter) Set(value string, _ getopt.Option) error {
	if err := s(value); err != nil {
		return refusal{err}
	}
	return nil
}

// refusal is what a Func had against its argument.
type refusal struct{ error }

// Explain adds a line to the help text, for tools that read their arguments by themselves.
func (o *Options) Explain(names, help string) { o.help = append(o.help, optionHelp{names, help}) }

// ShortHelp makes -h and a lone "help" print the help. It is for our own commands: a script that passes -h to a
// standard tool means something else by it.
func (o *Options) ShortHelp() { o.helpFlag = 'h' }

// StopAtOperand ends the options at the first operand, for tools such as env and
// xargs, where what follows belongs to another program.
func (o *Options) StopAtOperand() { o.posix = true }

// OnOperand calls take with each operand when its turn comes among the options, for tools
// such as tar, where an option is about the operands behind it.
func (o *Options) OnOperand(take func(string)) { o.operand = take }

func optionNames(short rune, long, arg string) string {
	switch {
	case long == "" && arg != "":
		return fmt.Sprintf("-%c %s", short, arg)
	case long == "":
		return fmt.Sprintf("-%c", short)
	}
	names := "--" + long
	if optional := strings.TrimPrefix(arg, "["); optional != arg {
		names += "[=" + optional
	} else if arg != "" {
		names += "=" + arg
	}
	if short == 0 {
		return "    " + names
	}
	return fmt.Sprintf("-%c, %s", short, names)
}

// ParseNone is Parse for a tool that takes no operand.
func (o *Options) ParseNone() error {
	operands, err := o.Parse()
	if err == nil && len(operands) > 0 {
		err = Usagef("unexpected operand %q", operands[0])
	}
	return err
}

// ParseSome is Parse for a tool that needs an operand, such as a "file".
func (o *Options) ParseSome(what string) ([]string, error) {
	operands, err := o.Parse()
	if err == nil && len(operands) == 0 {
		err = Usagef("missing %s; see '%s --help'", what, o.call.Name)
	}
	return operands, err
}

// Parse returns the operands. An error from it is for Main to return at once:
// --help and --version are among them.
func (o *Options) Parse() ([]string, error) {
	var help, version bool
	o.set.FlagLong(&help, "help", o.helpFlag)
	o.set.FlagLong(&version, "version", 0)

	var operands []string
	// Getopt skips the first element: the program's name, and from then on the operand at which it has stopped.
	rest := append([]string{o.call.Name}, o.call.Args...)
	for {
		if err := o.set.Getopt(rest, nil); err != nil {
			return nil, o.explain(err)
		}
		rest = o.set.Args()
		ended := o.set.State() == getopt.DashDash
		for i, name := range rest {
			if o.operand == nil || i > 0 && !ended {
				break
			}
			o.operand(name)
		}
		if len(rest) == 0 || ended || o.posix {
			operands = append(operands, rest...)
			break
		}
		operands = append(operands, rest[0])
	}
	helpVerb := o.helpFlag != 0 && len(o.call.Args) == 1 && o.call.Args[0] == "help"
	if help || helpVerb {
		return nil, o.PrintHelp()
	}
	if version {
		return nil, o.call.PrintVersion()
	}
	return operands, nil
}

func (o *Options) explain(err error) error {
	var wrong *getopt.Error
	if !errors.As(err, &wrong) {
		return Usagef("cannot read the options: %w", err)
	}
	name := o.call.Name
	switch wrong.ErrorCode {
	case getopt.UnknownOption:
		return Usagef("unknown option %s; see '%s --help'", dashed(wrong.Name), name)
	case getopt.MissingParameter:
		return Usagef("option %s needs an argument; see '%s --help'", dashed(wrong.Name), name)
	case getopt.ExtraParameter:
		return Usagef("option %s takes no argument; see '%s --help'", dashed(wrong.Name), name)
	}
	if why, ok := wrong.Err.(refusal); ok {
		return Usagef("invalid value %q for option %s: %w", wrong.Parameter, dashed(wrong.Name), why.error)
	}
	return Usagef("invalid value %q for option %s; see '%s --help'", wrong.Parameter, dashed(wrong.Name), name)
}

func dashed(name string) string {
	if strings.HasPrefix(name, "--") {
		return name
	}
	name = strings.TrimLeft(name, "-")
	if len([]rune(name)) == 1 {
		return "-" + name
	}
	return "--" + name
}

// PrintHelp prints the help text; what it returns is for Main to return. Tools that
// read their arguments by themselves (find, test) call it on --help.
func (o *Options) PrintHelp() error {
	w := o.call.Out
	usage := o.call.Name
	if len(o.help) > 0 {
		usage += " [OPTION...]"
	}
	if o.operands != "" {
		usage += " " + o.operands
	}
	fmt.Fprintf(w, "Usage: %s\n%s.\n", usage, o.call.summary)
	if len(o.help) > 0 {
		fmt.Fprintln(w)
	}
	for _, line := range o.help {
		fmt.Fprintf(w, "  %-23s  %s\n", line.names, line.text)
	}
	fmt.Fprintf(w, "\nExample:\n  %s\n", strings.ReplaceAll(strings.TrimSpace(o.example), "\n", "\n  "))
	return errHelp
}

// PrintVersion prints the one version that all applets share.
func (c *Call) PrintVersion() error {
	fmt.Fprintf(c.Out, "%s (corebox) %s\n", c.Name, version.Version)
	return errHelp
}
