package hexdump

import (
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const hexDigits = "0123456789abcdefABCDEF"

// reversePlain converts hexadecimal digits to bytes. A byte's two digits may be on different lines.
func reversePlain(c *cli.Call, r io.Reader) error {
	pending := ""
	return c.Lines(r, '\n', func(line []byte) error {
		digits := pending + strings.Join(strings.Fields(string(line)), "")
		whole := len(digits) &^ 1
		if strings.Trim(digits, hexDigits) != "" {
			return notADump(line)
		}
		data, err := hex.DecodeString(digits[:whole])
		if err != nil {
			return notADump(line)
		}
		pending = digits[whole:]
		_, err = c.Out.Write(data)
		return err
	})
}

// reverseDump converts lines of an offset, at most columns bytes and text. Offsets that a
// line skips, as after the "*" of `xxd -a`, are filled with zeros.
func reverseDump(c *cli.Call, r io.Reader, columns int) error {
	written := int64(0)
	return c.Lines(r, '\n', func(line []byte) error {
		text := strings.TrimSpace(string(line))
		if text == "" || text == "*" {
			return nil
		}
		offset, data, ok := parseDumpLine(text, columns)
		if !ok {
			return notADump(line)
		}
		if offset < written {
			return fmt.Errorf("cannot go back to offset %#x: the lines must be in order", offset)
		}
		for ; written < offset; written++ {
			if err := c.Out.WriteByte(0); err != nil {
				return err
			}
		}
		written += int64(len(data))
		_, err := c.Out.Write(data)
		return err
	})
}

func parseDumpLine(text string, columns int) (offset int64, data []byte, ok bool) {
	rest := strings.TrimLeft(text, hexDigits)
	offset, err := strconv.ParseInt(text[:len(text)-len(rest)], 16, 64)
	if err != nil {
		return 0, nil, false
	}
	digits, _, _ := strings.Cut(strings.TrimLeft(rest, ": \t"), "  ")
	digits = strings.ReplaceAll(digits, " ", "")
	if columns > 0 {
		digits = digits[:min(len(digits), 2*columns)]
	}
	data, err = hex.DecodeString(digits)
	return offset, data, err == nil
}

func notADump(line []byte) error {
	return fmt.Errorf("cannot parse %q: it is not an xxd hex dump", strings.TrimSpace(string(line)))
}
