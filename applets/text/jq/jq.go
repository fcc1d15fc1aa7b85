// Package jq is the applet jq.
package jq

import (
	"bufio"
	"errors"
	"fmt"

	"github.com/itchyny/gojq"

	"github.com/corebox-os/corebox/applets/text/jq/internal/jq"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Exit codes of jq.
const (
	exitFalse     = 1 // with -e: the last result was false or null
	exitTrouble   = 2
	exitBadFilter = 3
	exitNothing   = 4 // with -e: there was no result
	exitFailed    = 5 // the filter ended with an error
)

// Main changes JSON as a filter says.
func Main(c *cli.Call) error {
	c.WriteFailure = exitTrouble
	opts, err := readOptions(c)
	if err != nil {
		return err
	}
	query, err := gojq.Parse(opts.filter)
	if err != nil {
		return cli.ExitWith(exitBadFilter, fmt.Errorf("cannot parse the filter %s: %w", opts.filter, err))
	}
	in := &inputs{call: c, options: opts, names: opts.files}
	code, err := jq.Compile(query, opts.order, append(opts.compilerOptions(c), gojq.WithInputIter(in),
		gojq.WithFunction("input_filename", 0, 0, func(any, []any) any { return in.name() }))...)
	if err != nil {
		return cli.ExitWith(exitBadFilter, fmt.Errorf("cannot compile the filter %s: %w", opts.filter, err))
	}
	r := run{call: c, options: opts, code: code, last: exitNothing}
	r.printer = jq.Printer{Order: opts.order, Indent: opts.indent, Compact: opts.indent == "", Sorted: opts.sorted, Color: opts.color, ASCII: opts.ascii}
	if err := r.all(in); err != nil {
		return err
	}
	switch {
	case in.failed:
		return cli.Exit(exitTrouble)
	case r.failed:
		return cli.Exit(exitFailed)
	case opts.status:
		return cli.Exit(r.last)
	}
	return nil
}

type run struct {
	call    *cli.Call
	options *options
	code    *gojq.Code
	printer jq.Printer
	last    int // what the last result means to -e
	failed  bool
}

func (r *run) all(in *inputs) error {
	if r.options.null {
		return r.one(nil)
	}
	for {
		value, ok := in.Next()
		if !ok {
			return nil
		}
		if err, ok := value.(error); ok {
			r.call.Warn(err)
			return nil
		}
		if err := r.one(value); err != nil {
			return err
		}
	}
}

// one runs the filter on a value and prints the results.
func (r *run) one(value any) error {
	for results := r.code.Run(value, r.options.values...); ; {
		result, ok := results.Next()
		if !ok {
			return nil
		}
		err, failed := result.(error)
		if !failed {
			r.print(r.call.Out, result)
			continue
		}
		if halt, ok := errors.AsType[*gojq.HaltError](err); ok {
			return r.halt(halt)
		}
		r.failed = true
		r.call.Warn(fmt.Errorf("error: %w", err))
		return nil
	}
}

func (r *run) print(w *bufio.Writer, result any) {
	r.last = 0
	if result == nil || result == false {
		r.last = exitFalse
	}
	text, isText := result.(string)
	switch {
	case isText && r.options.raw && r.options.ascii:
		w.WriteString(jq.Escape(text))
	case isText && r.options.raw:
		w.WriteString(text)
	default:
		r.printer.Print(w, result)
	}
	if !r.options.join {
		w.WriteByte('\n')
	}
}

// halt ends the program: a text goes to standard error as it is, any other value as JSON.
func (r *run) halt(halt *gojq.HaltError) error {
	r.call.Out.Flush()
	w := bufio.NewWriter(r.call.Err)
	defer w.Flush()
	switch value := halt.Value().(type) {
	case nil:
	case string:
		w.WriteString(value)
	default:
		plain := jq.Printer{Order: r.printer.Order, Compact: true}
		plain.Print(w, value)
		w.WriteByte('\n')
	}
	return cli.Exit(halt.ExitCode())
}
