package jq

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/corebox-os/corebox/applets/text/jq/internal/jq"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// inputs gives the values of all files, one after another. The filter's own functions
// input and inputs take from it, too.
type inputs struct {
	call    *cli.Call
	options *options
	names   []string
	failed  bool

	current string
	file    io.ReadCloser
	next    func() (any, error)
	done    bool
}

func (in *inputs) name() any {
	if in.current == "" {
		return nil
	}
	return in.current
}

// Next returns a value, or an error after which there is none.
func (in *inputs) Next() (any, bool) {
	if in.done {
		return nil, false
	}
	if in.options.slurp {
		in.done = true
		return in.slurp()
	}
	for {
		if in.next == nil && !in.open() {
			in.done = true
			return nil, false
		}
		in.options.order.Forget()
		value, err := in.next()
		if err == nil {
			return value, true
		}
		in.file.Close()
		in.next = nil
		if err != io.EOF {
			in.failed, in.done = true, true
			return cli.Cannot("read", in.shown(), err), true
		}
	}
}

func (in *inputs) shown() string {
	return cmp.Or(in.current, "standard input")
}

// slurp makes one value of all there is: a list, or with -R a text.
func (in *inputs) slurp() (any, bool) {
	all := []any{}
	var text strings.Builder
	for in.open() {
		if in.options.rawInput {
			if _, err := io.Copy(&text, in.file); err != nil {
				in.failed = true
				return cli.Cannot("read", in.shown(), err), true
			}
		}
		for !in.options.rawInput {
			value, err := in.next()
			if err == io.EOF {
				break
			}
			if err != nil {
				in.failed = true
				return cli.Cannot("read", in.shown(), err), true
			}
			all = append(all, value)
		}
		in.file.Close()
	}
	if in.options.rawInput {
		return text.String(), true
	}
	return all, true
}

// open begins the next file that can be opened.
func (in *inputs) open() bool {
	for len(in.names) > 0 {
		name := in.names[0]
		in.names = in.names[1:]
		in.current, in.file = "", io.NopCloser(in.call.Live(in.call.In))
		if name != "-" {
			f, err := os.Open(name)
			if err != nil {
				in.failed = true
				in.call.Warn(cli.Cannot("open", name, err))
				continue
			}
			in.current, in.file = name, f
		}
		in.next = jq.NewDecoder(in.file, in.options.order).Decode
		if in.options.rawInput {
			in.next = lines(in.file)
		}
		return true
	}
	return false
}

func lines(r io.Reader) func() (any, error) {
	in := bufio.NewReader(r)
	return func() (any, error) {
		line, err := in.ReadString('\n')
		if err == io.EOF && line != "" {
			err = nil
		}
		return strings.TrimSuffix(line, "\n"), err
	}
}

// readAll gives the values of a file, for --slurpfile and --argjson.
func readAll(what string, r io.Reader, order *jq.Order) ([]any, error) {
	all := []any{}
	for d := jq.NewDecoder(r, order); ; {
		value, err := d.Decode()
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read %s as JSON: %w", what, err)
		}
		all = append(all, value)
	}
}
