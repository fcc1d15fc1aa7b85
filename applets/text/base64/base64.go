// Package base64 is the applet base64.
package base64

import (
	"bufio"
	"encoding/base64"
	"errors"
	"io"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main encodes and decodes.
func Main(c *cli.Call) error {
	var decode, ignore bool
	width := 76
	o := c.Options("[FILE]", "base64 key.der > key.txt\nbase64 -d key.txt > key.der")
	o.Flag(&decode, 'd', "decode", "decode")
	o.Flag(&ignore, 'i', "ignore-garbage", "ignore characters that are not base64")
	o.Value(&width, 'w', "wrap", "N", "wrap lines at N characters; 0 disables wrapping")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if len(files) > 1 {
		return cli.Usagef("expected at most one file")
	}
	if width < 0 {
		return cli.Usagef("invalid line width %d", width)
	}
	return c.EachInput(files, func(_ string, r io.Reader) error {
		if decode {
			return decodeAll(c, r, ignore)
		}
		lines := &wrapper{call: c, width: width}
		encoder := base64.NewEncoder(base64.StdEncoding, lines)
		if _, err := io.Copy(encoder, r); err != nil {
			return err
		}
		if err := encoder.Close(); err != nil {
			return err
		}
		if lines.column > 0 && width > 0 {
			return c.Out.WriteByte('\n')
		}
		return nil
	})
}

// A wrapper breaks what is written into lines.
type wrapper struct {
	call          *cli.Call
	width, column int
}

func (w *wrapper) Write(text []byte) (int, error) {
	if w.width == 0 {
		return w.call.Out.Write(text)
	}
	for rest := text; len(rest) > 0; {
		n := min(len(rest), w.width-w.column)
		w.call.Out.Write(rest[:n])
		rest = rest[n:]
		if w.column += n; w.column == w.width {
			w.column = 0
			if err := w.call.Out.WriteByte('\n'); err != nil {
				return 0, err
			}
		}
	}
	return len(text), nil
}

func decodeAll(c *cli.Call, r io.Reader, ignore bool) error {
	if ignore {
		r = onlyBase64{r}
	}
	_, err := io.Copy(c.Out, base64.NewDecoder(base64.StdEncoding, bufio.NewReaderSize(r, 64<<10))) // it reads 1 KiB at a time
	if errors.As(err, new(base64.CorruptInputError)) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("invalid base64")
	}
	return err
}

// onlyBase64 leaves out the bytes that are not of the alphabet.
type onlyBase64 struct{ in io.Reader }

func (o onlyBase64) Read(p []byte) (int, error) {
	for {
		n, err := o.in.Read(p)
		kept := 0
		for _, b := range p[:n] {
			if b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b == '+' || b == '/' || b == '=' {
				p[kept] = b
				kept++
			}
		}
		if kept > 0 || err != nil {
			return kept, err
		}
	}
}
