package jq

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/text/jq/internal/jq"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

type options struct {
	filter string
	files  []string

	raw, join, ascii, sorted, color, status bool
	null, slurp, rawInput                   bool
	indent                                  string

	variables  []string // with their dollar signs
	values     []any
	named      map[string]any
	positional []any
	order      *jq.Order
}

func readOptions(c *cli.Call) (*options, error) {
	opts := &options{indent: "  ", named: map[string]any{}, positional: []any{}, order: jq.NewOrder()}
	opts.color = term.IsTerminal(int(os.Stdout.Fd())) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	args, err := opts.takeVariables(c.Args)
	if err != nil {
		return nil, err
	}
	c.Args = args
	var file, rest string
	var compact, tab bool
	width := -1
	o := c.Options("[FILTER] [FILE...]", "curl -s http://localhost:2379/version | jq -r .etcdserver\njq '.[] | select(.age > 30) | .name' people.json")
	set := func(value *bool, to bool) func(string) error {
		return func(string) error { *value = to; return nil }
	}
	o.Flag(&opts.raw, 'r', "raw-output", "print strings without quotes")
	o.Flag(&opts.join, 'j', "join-output", "like -r, without a newline after each result")
	o.Flag(&compact, 'c', "compact-output", "print each result on one line")
	o.Flag(&opts.null, 'n', "null-input", "run the filter once, on null")
	o.Flag(&opts.slurp, 's', "slurp", "read all inputs into one array")
	o.Flag(&opts.rawInput, 'R', "raw-input", "read lines of text, not JSON")
	o.Flag(&opts.status, 'e', "exit-status", "exit 1 when the last result is false or null, 4 when there is none")
	o.Flag(&opts.sorted, 'S', "sort-keys", "sort object keys")
	o.Func(set(&opts.color, true), 'C', "color-output", "", "colour the output")
	o.Func(set(&opts.color, false), 'M', "monochrome-output", "", "do not colour the output")
	o.Flag(&opts.ascii, 'a', "ascii-output", `escape non-ASCII characters, as in \u00e9`)
	o.Flag(&tab, 0, "tab", "indent with tabs")
	o.Value(&width, 0, "indent", "N", "indent with N spaces, at most 7; 0 prints on one line")
	o.Value(&file, 'f', "from-file", "FILE", "read the filter from FILE")
	pair := func(string) error { return errors.New("expected two arguments: a name and a value") }
	for _, option := range [][2]string{{"arg", "set $NAME to the string VALUE"}, {"argjson", "set $NAME to the JSON VALUE"},
		{"slurpfile", "set $NAME to an array of the JSON values in the file VALUE"}, {"rawfile", "set $NAME to the contents of the file VALUE"}} {
		o.Func(pair, 0, option[0], "NAME VALUE", option[1])
	}
	o.Value(&rest, 0, "args", "TEXT...", "treat remaining arguments as strings in $ARGS.positional")
	o.Value(&rest, 0, "jsonargs", "JSON...", "treat remaining arguments as JSON in $ARGS.positional")
	operands, err := o.Parse()
	if err != nil {
		return nil, err
	}
	if width > 7 {
		return nil, cli.Usagef("cannot indent with %d spaces: the limit is 7", width)
	}
	switch {
	case compact || width == 0:
		opts.indent = ""
	case tab:
		opts.indent = "\t"
	case width > 0:
		opts.indent = strings.Repeat(" ", width)
	}
	opts.raw = opts.raw || opts.join
	return opts, opts.setFilter(c, file, operands)
}

// setFilter tells the filter from the files.
func (o *options) setFilter(c *cli.Call, file string, operands []string) error {
	switch {
	case file != "":
		text, err := os.ReadFile(file)
		if err != nil {
			return cli.ExitWith(exitTrouble, cli.Cannot("open", file, err))
		}
		o.filter = string(text)
	case len(operands) > 0:
		o.filter, operands = operands[0], operands[1:]
	case term.IsTerminal(int(os.Stdin.Fd())):
		return cli.Usagef("missing filter; see '%s --help'", c.Name)
	default:
		o.filter = "."
	}
	if o.files = operands; len(operands) == 0 {
		o.files = []string{"-"}
	}
	names := lists.Map(o.variables, func(variable string) string { return variable[1:] })
	o.order.Note(o.named, names)
	o.order.Keep()
	o.define("ARGS", map[string]any{"positional": o.positional, "named": o.named})
	return nil
}

func (o *options) define(name string, value any) {
	if slices.Contains(o.variables, "$"+name) {
		return // the first one counts
	}
	o.variables = append(o.variables, "$"+name)
	o.values = append(o.values, value)
}

// takeVariables takes out the options that have two arguments, and those behind --args.
func (o *options) takeVariables(args []string) (rest []string, err error) {
	filter, texts, values := false, false, false // what the operands are
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--args", arg == "--jsonargs":
			texts, values = arg == "--args", arg == "--jsonargs"
		case arg == "--arg", arg == "--argjson", arg == "--slurpfile", arg == "--rawfile":
			if i+2 >= len(args) {
				return nil, cli.Usagef("option %s needs a name and a value", arg)
			}
			value, err := variable(arg, args[i+2], o.order)
			if err != nil {
				return nil, cli.ExitWith(exitTrouble, err)
			}
			o.define(args[i+1], value)
			if _, ok := o.named[args[i+1]]; !ok {
				o.named[args[i+1]] = value
			}
			i += 2
		case (arg == "--indent" || arg == "-f" || arg == "--from-file") && i+1 < len(args):
			filter = filter || arg != "--indent"
			rest = append(rest, arg, args[i+1])
			i++
		case filter && texts && !strings.HasPrefix(arg, "-"):
			o.positional = append(o.positional, arg)
		case filter && values && !strings.HasPrefix(arg, "-"):
			value, err := variable("--argjson", arg, o.order)
			if err != nil {
				return nil, cli.ExitWith(exitTrouble, err)
			}
			o.positional = append(o.positional, value)
		default:
			filter = filter || !strings.HasPrefix(arg, "-")
			rest = append(rest, arg)
		}
	}
	return rest, nil
}

func variable(option, text string, order *jq.Order) (any, error) {
	switch option {
	case "--arg":
		return text, nil
	case "--argjson":
		all, err := readAll(text, strings.NewReader(text), order)
		if err == nil && len(all) != 1 {
			err = fmt.Errorf("cannot parse %q as a single JSON value", text)
		}
		if err != nil {
			return nil, err
		}
		return all[0], nil
	case "--rawfile":
		data, err := os.ReadFile(text)
		if err != nil {
			return nil, cli.Cannot("open", text, err)
		}
		return string(data), nil
	}
	f, err := os.Open(text)
	if err != nil {
		return nil, cli.Cannot("open", text, err)
	}
	defer f.Close()
	return readAll(text, f, order)
}

// compilerOptions are the variables, and functions that talk to people.
func (o *options) compilerOptions(c *cli.Call) []gojq.CompilerOption {
	tell := func(label bool) func(any, []any) any {
		return func(value any, _ []any) any {
			w := bufio.NewWriter(c.Err)
			defer w.Flush()
			plain := jq.Printer{Order: o.order, Compact: true}
			if label {
				plain.Print(w, []any{"DEBUG:", value})
				w.WriteByte('\n')
			} else {
				plain.Print(w, value)
			}
			return value
		}
	}
	return []gojq.CompilerOption{
		gojq.WithVariables(o.variables), gojq.WithEnvironLoader(os.Environ),
		gojq.WithFunction("debug", 0, 0, tell(true)), gojq.WithFunction("stderr", 0, 0, tell(false)),
	}
}
