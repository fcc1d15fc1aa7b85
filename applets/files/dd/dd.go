// Package dd is the applet dd.
package dd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main copies blocks.
func Main(c *cli.Call) error {
	o := defaults()
	if err := o.parse(c); err != nil {
		return err
	}
	in, err := o.openInput()
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := o.openOutput()
	if err != nil {
		return err
	}
	t := &transfer{options: o, call: c, in: in, out: out, progress: o.status == "progress"}
	t.start, t.shown = time.Now(), time.Now()

	stop := t.reportOnSignals()
	err = t.run()
	err = cmp.Or(err, t.finish())
	stop()
	t.report(c.Err, "\n")
	return err
}

func (o *options) openInput() (*os.File, error) {
	in := os.Stdin
	if o.input != "" {
		f, err := os.OpenFile(o.input, os.O_RDONLY|o.inputFlags, 0)
		if err != nil {
			return nil, cli.Cannot("open", o.input, err)
		}
		in = f
	} else {
		o.input = "standard input"
	}
	if o.skip == 0 {
		return in, nil
	}
	// What cannot seek is read and thrown away. A regular file has nothing behind its end.
	if _, err := in.Seek(o.skip, io.SeekCurrent); err != nil {
		if _, err := io.CopyN(io.Discard, in, o.skip); err != nil && err != io.EOF {
			return nil, cli.Cannot("skip in", o.input, err)
		}
	}
	return in, nil
}

func (o *options) openOutput() (*os.File, error) {
	out := os.Stdout
	if o.output != "" {
		flags := os.O_RDWR | o.outputFlags
		if !o.has("nocreat") {
			flags |= os.O_CREATE
		}
		if o.has("excl") {
			flags |= os.O_EXCL
		}
		f, err := os.OpenFile(o.output, flags, 0o666)
		if err != nil && !o.has("excl") { // a device may only be written to
			f, err = os.OpenFile(o.output, flags&^os.O_RDWR|os.O_WRONLY, 0o666)
		}
		if err != nil {
			return nil, cli.Cannot("open", o.output, err)
		}
		out = f
		// ext4 writes a file out at its close if it was truncated to 0, even if it was empty.
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() != o.seek && !o.has("notrunc") && o.outputFlags&os.O_APPEND == 0 {
			if err := f.Truncate(o.seek); err != nil {
				return nil, cli.Cannot("truncate", o.output, err)
			}
		}
	} else {
		o.output = "standard output"
	}
	if o.seek > 0 {
		if _, err := out.Seek(o.seek, io.SeekCurrent); err != nil {
			return nil, cli.Cannot("seek in", o.output, err)
		}
	}
	return out, nil
}

// report prints what dd has always printed; scripts read it.
func (t *transfer) report(w io.Writer, end string) {
	if t.status == "none" {
		return
	}
	if end == "\n" {
		if t.progress {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%d+%d records in\n%d+%d records out\n", t.read.full, t.read.partial, t.written.full, t.written.partial)
	}
	if t.status != "noxfer" {
		fmt.Fprintf(w, "%s%s", t.speed(), end)
	}
}
