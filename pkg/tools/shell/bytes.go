package shell

import (
	"bytes"
	"io"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"
)

// The parser rejects bytes that are not UTF-8 and reads a carriage return as white space.
// Such a byte passes through it as the private-use character byteBase + byte, and so do the
// bytes of those characters themselves.
const byteBase = 0x10FE00

func standsForByte(r rune) bool { return r&^0xFF == byteBase }

// parsable encodes text for the parser. Without keepCR, CRLF ends a line as LF does.
func parsable(text string, keepCR bool) string {
	if utf8.ValidString(text) && strings.IndexByte(text, 0xF4) < 0 && strings.IndexByte(text, '\r') < 0 {
		return hideKeys(hideArithmetic(text))
	}
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		isData := r == '\r' && (keepCR || len(text) > 1 && text[1] != '\n')
		if isData || r == utf8.RuneError && size == 1 || standsForByte(r) {
			r, size = byteBase+rune(text[0]), 1
		}
		out.WriteRune(r)
		text = text[size:]
	}
	return hideKeys(hideArithmetic(out.String()))
}

// rawBytes undoes parsable.
func rawBytes(text string) string {
	if strings.IndexByte(text, 0xF4) < 0 {
		return text
	}
	var out []byte
	for _, r := range text {
		if standsForByte(r) {
			out = append(out, byte(r))
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return string(out)
}

// quotedWord returns a word that expands to text.
func quotedWord(text string) *syntax.Word {
	return wordOf(&syntax.SglQuoted{Value: parsable(text, true)})
}

// A scriptReader makes a script parsable in whole lines. It reads ahead of its caller only to the end of a line.
type scriptReader struct {
	from    io.Reader
	partial []byte // of a line whose end has not been read
	rest    string
	err     error
	begun   bool
}

func (r *scriptReader) Read(p []byte) (int, error) {
	for r.rest == "" {
		if r.err != nil || len(p) == 0 {
			return 0, r.err
		}
		var n int
		n, r.err = r.from.Read(p)
		end := n
		if r.err == nil {
			end = bytes.LastIndexByte(p[:n], '\n') + 1
		}
		if end > 0 || r.err != nil {
			r.rest, r.partial = parsable(string(append(r.partial, p[:end]...)), false), nil
		}
		r.partial = append(r.partial, p[end:n]...)
		if !r.begun && r.rest != "" {
			r.rest, r.begun = strings.TrimPrefix(r.rest, "\uFEFF"), true
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
