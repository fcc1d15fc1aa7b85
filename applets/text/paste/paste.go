// Package paste is the applet paste.
package paste

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the lines of files side by side.
func Main(c *cli.Call) error {
	delimiters := "\t"
	var serial bool
	o := c.Options("[FILE...]", "paste names ages\nseq 5 | paste -sd+")
	o.Value(&delimiters, 'd', "delimiters", "LIST", "use these delimiters in turn instead of tabs")
	o.Flag(&serial, 's', "serial", "join the lines of each file into one")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) == 0 {
		files = []string{"-"}
	}
	between := list(delimiters)
	stdin := bufio.NewReader(c.Live(c.In)) // "-" twice reads two lines in turn
	var in []*bufio.Reader
	for _, name := range files {
		if name == "-" {
			in = append(in, stdin)
			continue
		}
		f, err := os.Open(name)
		if err != nil {
			return cli.Cannot("open", name, err)
		}
		defer f.Close()
		in = append(in, bufio.NewReader(f))
	}
	if serial {
		for i, r := range in {
			if err := join(c, r, between); err != nil {
				return cli.Cannot("read", files[i], err)
			}
		}
		return nil
	}
	return columns(c, files, in, between)
}

// list reads delimiters; \0 is none.
func list(text string) []string {
	if text == "" {
		return []string{""}
	}
	var between []string
	for _, part := range strings.Split(strings.NewReplacer(`\n`, "\n\x00", `\t`, "\t\x00", `\\`, "\\\x00", `\0`, "\x01\x00").Replace(text), "\x00") {
		for _, r := range part {
			between = append(between, strings.Trim(string(r), "\x01"))
		}
	}
	return between
}

// copyLine prints a line without its end, however long it is.
func copyLine(c *cli.Call, r *bufio.Reader) error {
	for {
		piece, err := r.ReadSlice('\n')
		if _, err := c.Out.Write(bytes.TrimSuffix(piece, []byte{'\n'})); err != nil {
			return err
		}
		if err == io.EOF {
			return nil
		}
		if err != bufio.ErrBufferFull {
			return err
		}
	}
}

// hasMore is also true after an error, which the next read reports.
func hasMore(r *bufio.Reader) bool {
	_, err := r.Peek(1)
	return err != io.EOF
}

func join(c *cli.Call, r *bufio.Reader, between []string) error {
	for i := 0; hasMore(r); i++ {
		if i > 0 {
			c.Out.WriteString(between[(i-1)%len(between)])
		}
		if err := copyLine(c, r); err != nil {
			return err
		}
	}
	return c.Out.WriteByte('\n')
}

func columns(c *cli.Call, files []string, in []*bufio.Reader, between []string) error {
	for slices.ContainsFunc(in, hasMore) {
		for i, r := range in {
			if i > 0 {
				c.Out.WriteString(between[(i-1)%len(between)])
			}
			if err := copyLine(c, r); err != nil {
				return cli.Cannot("read", files[i], err)
			}
		}
		c.Out.WriteByte('\n')
	}
	return nil
}
