package guestagent

import (
	"errors"
	"fmt"
	"io"
)

const (
	// sentinel is never part of UTF-8. A client sends it to discard what an earlier one left
	// unfinished, and looks for it before the response to guest-sync-delimited.
	sentinel   = 0xff
	maxMessage = 64 << 10
)

var errFraming = errors.New("cannot read the request")

// nextMessage returns the next JSON object, which need not be valid. Clients may end it with
// a newline or not, and anything between objects is skipped.
func nextMessage(input io.ByteReader) ([]byte, error) {
	var text []byte
	var depth int
	var inString, escaped bool
	for {
		c, err := input.ReadByte()
		if err != nil {
			return nil, err
		}
		if c == sentinel {
			text, depth, inString, escaped = nil, 0, false, false
			continue
		}
		if depth == 0 && c != '{' {
			continue
		}
		if len(text) <= maxMessage {
			text = append(text, c)
		}
		switch {
		case inString && c == '\n':
			return nil, fmt.Errorf("%w: a string does not end on its line", errFraming)
		case escaped:
			escaped = false
		case inString:
			escaped, inString = c == '\\', c != '"'
		case c == '"':
			inString = true
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
		if depth > 0 {
			continue
		}
		if len(text) > maxMessage {
			return nil, fmt.Errorf("%w: it is longer than %d bytes", errFraming, maxMessage)
		}
		return text, nil
	}
}
