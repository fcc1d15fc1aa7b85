// Package tail is the applet tail.
package tail

import (
	"io"
	"math"
	"os"
	"strings"

	"github.com/corebox-os/corebox/applets/text/head"
	"github.com/corebox-os/corebox/applets/text/tail/internal/tail"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

type options struct {
	count  string // digits, or + and digits
	bytes  bool
	end    byte
	follow bool
	byName bool
}

// Main prints the end of files, and goes on with what is added to them.
func Main(c *cli.Call) error {
	cli.DefaultSignals()
	opts := options{count: "10", end: '\n'}
	var quiet, verbose, zero bool
	o := c.Options("[FILE...]", "tail -n 50 /var/log/messages\ntail -F access.log\ntail -n +2 table.csv")
	set := func(inBytes bool) func(string) error {
		return func(text string) error {
			opts.count, opts.bytes = strings.TrimPrefix(text, "-"), inBytes
			_, err := size.Parse(strings.TrimPrefix(opts.count, "+"))
			return err
		}
	}
	o.Func(set(false), 'n', "lines", "N", "print the last N lines; +N starts at line N")
	o.Func(set(true), 'c', "bytes", "N", "print the last N bytes; +N starts at byte N")
	o.Number(set(false), "number of lines to print")
	o.Flag(&opts.follow, 'f', "", "follow the files as they grow")
	o.Func(func(how string) error { opts.follow, opts.byName = true, how == "name"; return nil }, 0, "follow", "[name]", "like -f; with name, like -F")
	o.Func(func(string) error { opts.follow, opts.byName = true, true; return nil }, 'F', "", "", "follow by name, reopening rotated files")
	o.Flag(&quiet, 'q', "quiet", "never print file names")
	o.Flag(&verbose, 'v', "verbose", "always print file names")
	o.Flag(&zero, 'z', "zero-terminated", "lines end in NUL")
	o.Value(new(string), 's', "sleep-interval", "SECONDS", "accepted for compatibility; changes are detected immediately")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if zero {
		opts.end = 0
	}
	if len(files) == 0 {
		files = []string{"-"}
	}
	title := head.Titles(c, verbose || len(files) > 1 && !quiet)
	if opts.follow {
		return opts.followAll(c, files, title)
	}
	return c.EachInput(files, func(name string, r io.Reader) error {
		title(name)
		return opts.print(c.Out, r)
	})
}

func (o *options) print(w io.Writer, r io.Reader) error {
	count, after := strings.CutPrefix(o.count, "+")
	n, err := size.Parse(count)
	if err != nil {
		return err
	}
	n = min(n, math.MaxInt)
	switch {
	case !after && o.bytes:
		return tail.Bytes(w, r, int64(n))
	case !after:
		return tail.Lines(w, r, int(n), o.end)
	}
	n = max(n, 1) - 1
	if !o.bytes {
		return tail.After(w, r, int(n), o.end)
	}
	if _, err := io.CopyN(io.Discard, r, int64(n)); err == io.EOF {
		return nil
	} else if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return err
}

func (o *options) followAll(c *cli.Call, names []string, title func(string)) error {
	f := tail.Follower{ByName: o.byName, Notice: func(err error) { c.Warn(err) }}
	last := ""
	for _, name := range names {
		file := &tail.File{Name: name}
		var err error
		if name == "-" {
			file.File = os.Stdin
		} else if file.File, err = os.Open(name); err != nil {
			c.Warn(cli.Cannot("open", name, err))
			file.File = nil
		}
		f.Files = append(f.Files, file)
		if file.File == nil {
			continue
		}
		title(name)
		last = name
		if err := o.print(c.Out, file.File); err != nil {
			c.Warn(cli.Cannot("read", name, err))
		}
		if info, err := file.File.Stat(); name == "-" && (err != nil || !info.Mode().IsRegular()) {
			file.File = nil // a pipe is read to its end, says POSIX
		}
	}
	if err := c.Out.Flush(); err != nil {
		return err
	}
	f.Write = func(name string, r io.Reader) error {
		block := make([]byte, 64<<10)
		for {
			n, err := r.Read(block)
			if n > 0 && name != last {
				title(name)
				last = name
			}
			c.Out.Write(block[:n])
			if n == 0 || err != nil {
				return c.Out.Flush()
			}
		}
	}
	return f.Run(os.Stdout)
}
