// Package tac is the applets tac and rev.
package tac

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the lines of files, the last one first.
func Main(c *cli.Call) error {
	files, err := c.Options("[FILE...]", "tac /var/log/messages | less").Parse()
	if err != nil {
		return err
	}
	return c.EachInput(files, func(_ string, r io.Reader) error {
		rest := stream.Rest(r)
		if rest == nil {
			return reversePipe(c.Out, r)
		}
		if _, err := r.(io.Seeker).Seek(rest.Size(), io.SeekCurrent); err != nil { // the next reader gets none of it
			return err
		}
		return reverse(c.Out, rest)
	})
}

// reversePipe keeps a long input in a temporary file.
func reversePipe(w *bufio.Writer, r io.Reader) error {
	const maxInMemory = 1 << 20
	start, err := io.ReadAll(io.LimitReader(r, maxInMemory))
	if err != nil {
		return err
	}
	if len(start) < maxInMemory {
		return reverse(w, io.NewSectionReader(bytes.NewReader(start), 0, int64(len(start))))
	}
	file, dir, err := stream.TempFile("")
	if err != nil {
		return cli.Cannot("create", "a temporary file in "+dir, err)
	}
	defer func() { _ = file.Close() }() // its content is no longer needed
	size, err := io.Copy(file, io.MultiReader(bytes.NewReader(start), r))
	if err != nil {
		return cli.Cannot("copy", "it to a temporary file in "+dir, err)
	}
	return reverse(w, io.NewSectionReader(file, 0, size))
}

// reverse reads a file from its end, and holds little more than its longest line.
func reverse(w *bufio.Writer, file *io.SectionReader) error {
	const blockSize = 64 << 10
	var text []byte // begins at the offset at, and is not printed yet
	for at := file.Size(); at > 0; {
		step := int(min(at, int64(max(blockSize, len(text)))))
		at -= int64(step)
		text = slices.Grow(text, step)[:len(text)+step]
		copy(text[step:], text)
		if _, err := file.ReadAt(text[:step], at); err != nil {
			return err
		}
		for len(text) > 0 {
			start := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
			if start == 0 && at > 0 {
				break // the line may begin in the block before
			}
			if _, err := w.Write(text[start:]); err != nil {
				return err
			}
			text = text[:start]
		}
	}
	return nil
}

// Rev prints lines with their characters in reverse.
func Rev(c *cli.Call) error {
	files, err := c.Options("[FILE...]", "echo drawer | rev").Parse()
	if err != nil {
		return err
	}
	var reversed []byte
	return c.EachLine(files, '\n', func(line []byte) error {
		reversed = append(reversed[:0], line...)
		text := bytes.TrimSuffix(line, []byte{'\n'})
		for at := 0; at < len(text); {
			_, size := utf8.DecodeRune(text[at:]) // a byte that is not UTF-8 stays as it is
			for i := range size {
				reversed[len(text)-at-size+i] = text[at+i]
			}
			at += size
		}
		_, err := c.Out.Write(reversed)
		return err
	})
}
