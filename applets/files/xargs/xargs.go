// Package xargs is the applet xargs.
package xargs

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/tools/batch"
)

// Main builds command lines from standard input and runs them.
func Main(c *cli.Call) error {
	var zero, noEmpty, exact bool
	var delimiter, replace, file, end string
	var maxArgs, maxLines int
	r := runner{call: c, parallel: 1, ended: make(chan error), hasOwnEcho: sync.OnceValue(isOwnEcho)}
	files := &batch.Batch{Run: r.start}
	o := c.Options("[COMMAND [ARGUMENT...]]", "find . -name '*.log' -print0 | xargs -0 gzip\nls | xargs -I {} mv {} {}.old\nseq 100 | xargs -P 4 -n 1 work")
	o.StopAtOperand()
	o.Flag(&zero, '0', "null", "items end with a NUL; nothing in them is special")
	o.Value(&delimiter, 'd', "delimiter", "CHAR", "items end with CHAR; nothing in them is special")
	o.Func(atLeastOne(&maxArgs), 'n', "max-args", "N", "pass at most N items per command")
	o.Func(atLeastOne(&maxLines), 'L', "max-lines", "N", "pass at most N lines per command")
	o.Value(&replace, 'I', "", "TEXT", "run the command for each line, replacing TEXT with it")
	o.Value(&r.parallel, 'P', "max-procs", "N", "run N commands in parallel; 0 is unlimited")
	o.Flag(&noEmpty, 'r', "no-run-if-empty", "do not run the command if the input is empty")
	o.Flag(&r.trace, 't', "verbose", "print each command before it runs")
	o.Flag(&r.ask, 'p', "interactive", "prompt before each command")
	o.Value(&files.MaxBytes, 's', "max-chars", "N", "limit command lines to N bytes")
	o.Flag(&exact, 'x', "exit", "exit if the items of -n exceed the limit of -s")
	o.Value(&file, 'a', "arg-file", "FILE", "read items from FILE; the command gets standard input")
	o.Value(&end, 'E', "", "TEXT", "stop reading at the item TEXT")
	command, err := o.Parse()
	if err != nil {
		return err
	}
	if maxArgs < 0 || maxLines < 0 || r.parallel < 0 {
		return errors.New("invalid count: -n and -L take a number from 1, and -P one from 0")
	}
	if len(command) == 0 {
		command = []string{"echo"}
	}
	in := c.In
	if file != "" {
		f, err := os.Open(file)
		if err != nil {
			return cli.Cannot("open", file, err)
		}
		defer f.Close()
		in, r.stdin = f, os.Stdin
	}
	items := &items{in: bufio.NewReaderSize(in, 64<<10), end: end, wholeLine: replace != ""}
	switch {
	case zero:
		items.raw = true
	case delimiter != "":
		if items.delimiter, err = parseDelimiter(delimiter); err != nil {
			return cli.Usagef("invalid value for -d: %w", err)
		}
		items.raw = true
	}
	files.Command, files.MaxArgs = command, maxArgs
	files.Exact = exact || maxLines > 0
	switch {
	case replace != "":
		err = r.replace(items, command, replace)
	case maxLines > 0:
		err = r.lines(items, files, maxLines)
	default:
		err = r.items(items, files, !noEmpty)
	}
	return r.wait(err)
}

// items gives the command as many items as it may have. Without any it still runs once.
func (r *runner) items(items *items, files *batch.Batch, evenEmpty bool) error {
	for {
		item, err := items.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		evenEmpty = false
		if err := files.Add(item.text); err != nil {
			return err
		}
	}
	if evenEmpty {
		return r.start(files.Command)
	}
	return files.Flush()
}

func (r *runner) lines(items *items, files *batch.Batch, most int) error {
	for lines := 0; ; {
		item, err := items.next()
		if err == io.EOF {
			return files.Flush()
		}
		if err == nil {
			err = files.Add(item.text)
		}
		if item.endsLine {
			lines++
		}
		if err == nil && lines == most {
			lines, err = 0, files.Flush()
		}
		if err != nil {
			return err
		}
	}
}

func (r *runner) replace(items *items, command []string, text string) error {
	for {
		line, err := items.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		argv := lists.Map(command, func(word string) string { return strings.ReplaceAll(word, text, line.text) })
		if err := r.start(argv); err != nil {
			return err
		}
	}
}

// atLeastOne stores a count, or -1 for 0: that is an error with status 1, as in GNU xargs.
func atLeastOne(count *int) func(string) error {
	return func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil {
			return errors.New("expected a number")
		}
		*count = cmp.Or(n, -1)
		return nil
	}
}
