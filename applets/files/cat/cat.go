// Package cat is the applet cat.
package cat

import (
	"bufio"
	"errors"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints files, or standard input, one after another.
func Main(c *cli.Call) error {
	var s shower
	var all, endsToo, tabsToo, unbuffered bool
	o := c.Options("[FILE...]", "cat /etc/os-release\ndmesg | cat -n")
	o.Flag(&s.number, 'n', "number", "number the lines")
	o.Flag(&s.numberFull, 'b', "number-nonblank", "number the lines that are not empty")
	o.Flag(&s.squeeze, 's', "squeeze-blank", "squeeze repeated empty lines into one")
	o.Flag(&s.hidden, 'v', "show-nonprinting", "show nonprinting characters as ^X and M-x")
	o.Flag(&s.ends, 'E', "show-ends", "show $ at the end of each line")
	o.Flag(&s.tabs, 'T', "show-tabs", "show a tab as ^I")
	o.Flag(&all, 'A', "show-all", "like -vET")
	o.Flag(&endsToo, 'e', "", "like -vE")
	o.Flag(&tabsToo, 't', "", "like -vT")
	o.Flag(&unbuffered, 'u', "", "unbuffered output (always on)")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	s.hidden = s.hidden || all || endsToo || tabsToo
	s.ends = s.ends || all || endsToo
	s.tabs = s.tabs || all || tabsToo
	plain := s == shower{}
	s.out, s.lineStart = c.Out, true
	output, err := os.Stdout.Stat()
	if err != nil {
		return cli.Cannot("write", "standard output", err)
	}
	buffer := make([]byte, 64<<10)
	return c.EachInput(files, func(_ string, r io.Reader) error {
		if feedsItself(r, output) {
			return errors.New("it is also the output")
		}
		if plain {
			return copyAll(c.Out, r, buffer)
		}
		return s.show(r, buffer)
	})
}

// copyAll leaves a long input to the kernel. For a short one, finding out whether that works costs more than the copy.
func copyAll(out *bufio.Writer, r io.Reader, buffer []byte) error {
	for {
		n, readErr := r.Read(buffer)
		out.Write(buffer[:n])
		if err := out.Flush(); err != nil || readErr == io.EOF {
			return err
		}
		if readErr != nil {
			return readErr
		}
		if n == len(buffer) {
			_, err := io.Copy(out, r)
			return err
		}
	}
}

// feedsItself finds `cat log >> log`, which would fill the disk.
func feedsItself(r io.Reader, output os.FileInfo) bool {
	f, ok := r.(*os.File)
	if !ok || !output.Mode().IsRegular() {
		return false
	}
	input, err := f.Stat()
	if err != nil || !os.SameFile(input, output) {
		return false
	}
	at, err := f.Seek(0, io.SeekCurrent)
	return err == nil && at < input.Size()
}
