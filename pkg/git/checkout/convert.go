package checkout

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/go-git/go-git/v5/plumbing"
)

// ident matches a keyword, unless its value has a space inside, as another version control system writes it.
var ident = regexp.MustCompile(`\$Id(:([^$\n][^$\n ]* ?)?)?\$`)

// convert returns what a clone on Linux has in a file, if its git has no settings. So no filter runs.
func convert(content []byte, id plumbing.Hash, a attributes) ([]byte, error) {
	if a["filter"] == "lfs" { // it has to be recognised as a pointer
		return content, nil
	}
	if a["ident"] == set {
		content = ident.ReplaceAllLiteral(content, []byte("$Id: "+id.String()+" $"))
	}
	if getsCRLF(content, a) {
		content = bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n"))
		content = bytes.ReplaceAll(content, []byte("\n"), []byte("\r\n"))
	}
	return encode(content, a["working-tree-encoding"])
}

func getsCRLF(content []byte, a attributes) bool {
	text := a["text"]
	if !slices.Contains([]string{set, unset, "auto", "input"}, text) {
		text = a["crlf"] // its earlier name
	}
	if a["eol"] != "crlf" || text == unset {
		return false
	}
	return text != "auto" || isPlainText(content)
}

// isPlainText is git's guess for text=auto: no CR, no NUL, and at most one control character for 128 others.
func isPlainText(content []byte) bool {
	printable, control := 0, 0
	for _, c := range bytes.TrimSuffix(content, []byte("\x1a")) {
		switch {
		case c == 0, c == '\r':
			return false
		case c == '\n':
		case c == 0x7f, c < ' ' && !strings.ContainsRune("\b\t\x1b\f", rune(c)):
			control++
		default:
			printable++
		}
	}
	return control <= printable/128
}

func encode(content []byte, encoding string) ([]byte, error) {
	name := strings.ReplaceAll(strings.ToUpper(encoding), "-", "")
	if encoding == unspecified || encoding == unset || name == "UTF8" || len(content) == 0 {
		return content, nil
	}
	if !slices.Contains([]string{"UTF16", "UTF16LE", "UTF16BE", "UTF16LEBOM", "UTF16BEBOM"}, name) {
		return nil, fmt.Errorf(".gitattributes gives it the working-tree-encoding %.40q, and only UTF-8 and UTF-16 are supported", encoding)
	}
	if !utf8.Valid(content) { // git leaves it too
		return content, nil
	}
	units := utf16.Encode(bytes.Runes(content))
	if name == "UTF16" || strings.HasSuffix(name, "BOM") {
		units = slices.Insert(units, 0, 0xfeff)
	}
	if strings.Contains(name, "BE") {
		return binary.Append(nil, binary.BigEndian, units)
	}
	return binary.Append(nil, binary.LittleEndian, units)
}
