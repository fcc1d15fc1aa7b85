package cli

import (
	"bufio"
	"errors"
	"io"
)

// EachLine calls use with every line of the named files, as EachInput finds them. A line
// ends in end, but for the last of a file that does not; it is valid during the call only.
func (c *Call) EachLine(names []string, end byte, use func(line []byte) error) error {
	return c.EachInput(names, func(_ string, r io.Reader) error { return c.Lines(r, end, use) })
}

// Lines is EachLine for one reader. What use returns ends it, and is returned.
func (c *Call) Lines(r io.Reader, end byte, use func(line []byte) error) error {
	var long []byte // the beginning of a line that does not fit
	for in := bufio.NewReaderSize(c.Live(r), 64<<10); ; {
		line, err := in.ReadSlice(end)
		if errors.Is(err, bufio.ErrBufferFull) {
			long = append(long, line...)
			continue
		}
		if len(long) > 0 {
			line = append(long, line...)
			long = long[:0]
		}
		if len(line) > 0 {
			if err := use(line); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Live returns r with the promise that what was printed is seen before a read waits for
// more, as by the person who types it.
func (c *Call) Live(r io.Reader) io.Reader { return liveReader{c, r} }

type liveReader struct {
	call *Call
	in   io.Reader
}

func (l liveReader) Read(p []byte) (int, error) {
	if l.call.Out.Buffered() > 0 {
		if err := l.call.Out.Flush(); err != nil {
			return 0, err
		}
	}
	return l.in.Read(p)
}
