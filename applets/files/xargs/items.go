package xargs

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// items cuts the input: at newlines and blanks, where quotes and backslashes keep them in,
// or at a delimiter.
type items struct {
	in        *bufio.Reader
	raw       bool // cut at delimiter, nothing is special
	delimiter byte
	wholeLine bool   // blanks are a part of items, but for those at the start of a line
	end       string // an item that ends the input
}

type item struct {
	text string
	// No blank stood between the item and the end of its line. POSIX lets a line that
	// ends in a blank go on with the next one.
	endsLine bool
}

// maxItem is more than the kernel takes as one argument.
const maxItem = 2 << 20

var errTooLong = errors.New("an item of the input is too long for a command line")

// until is ReadString for at most an item.
func (i *items) until(delimiter byte) (string, error) {
	var text []byte
	for len(text) <= maxItem {
		part, err := i.in.ReadSlice(delimiter)
		text = append(text, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return string(text), err
		}
	}
	return "", errTooLong
}

func (i *items) next() (item, error) {
	if i.raw {
		text, err := i.until(i.delimiter)
		if err == io.EOF && text != "" {
			err = nil
		}
		return item{strings.TrimSuffix(text, string([]byte{i.delimiter})), true}, err
	}
	text := make([]byte, 0, 256) // stays on the stack
	for started := false; ; {
		c, err := i.in.ReadByte()
		blank := c == ' ' || c == '\t'
		switch {
		case len(text) > maxItem:
			return item{}, errTooLong
		case err != nil && !(err == io.EOF && started):
			return item{}, err
		case err != nil, started && (c == '\n' || blank && !i.wholeLine):
			if i.end != "" && string(text) == i.end {
				return item{}, io.EOF
			}
			return item{string(text), !blank}, nil
		case !started && (c == '\n' || blank):
			continue
		case c == '\'' || c == '"':
			quoted, err := i.until(c)
			if errors.Is(err, errTooLong) {
				return item{}, err
			}
			if err != nil || strings.Contains(quoted, "\n") {
				return item{}, fmt.Errorf("unmatched %c in the input; use -0 or -d '\\n' to disable quoting", c)
			}
			text = append(text, quoted[:len(quoted)-1]...)
		case c == '\\':
			if c, err = i.in.ReadByte(); err != nil {
				return item{}, errors.New("the input ends with a backslash")
			}
			text = append(text, c)
		default:
			text = append(text, c)
		}
		started = true
	}
}

func parseDelimiter(text string) (byte, error) {
	known := map[string]byte{`\n`: '\n', `\t`: '\t', `\0`: 0, `\\`: '\\', `\r`: '\r'}
	if c, ok := known[text]; ok {
		return c, nil
	}
	if len(text) != 1 {
		return 0, fmt.Errorf("%q is not one character, \\n, \\t or \\0", text)
	}
	return text[0], nil
}
