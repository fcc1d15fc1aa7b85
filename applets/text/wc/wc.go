// Package wc is the applet wc.
package wc

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// counts are in the order in which they are printed.
type counts struct{ lines, words, chars, bytes, longest int }

// Main counts lines, words and bytes.
func Main(c *cli.Call) error {
	var lines, words, chars, size, longest bool
	o := c.Options("[FILE...]", "wc -l /etc/passwd\nps | wc -l")
	o.Flag(&lines, 'l', "lines", "count lines")
	o.Flag(&words, 'w', "words", "count words")
	o.Flag(&chars, 'm', "chars", "count characters")
	o.Flag(&size, 'c', "bytes", "count bytes")
	o.Flag(&longest, 'L', "max-line-length", "print the width of the longest line")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	shown := []bool{lines, words, chars, size, longest}
	columns := lists.Count(shown, func(on bool) bool { return on })
	if columns == 0 {
		shown, columns = []bool{true, true, false, true, false}, 3
	}
	width := 1
	if columns > 1 || len(files) > 1 {
		width = widthFor(files)
	}
	print := func(n counts, name string) {
		var fields []string
		for i, value := range []int{n.lines, n.words, n.chars, n.bytes, n.longest} {
			if shown[i] {
				fields = append(fields, fmt.Sprintf("%*d", width, value))
			}
		}
		if name != "" {
			fields = append(fields, name)
		}
		fmt.Fprintln(c.Out, strings.Join(fields, " "))
	}
	var total counts
	err = c.EachInput(files, func(name string, r io.Reader) error {
		n, err := count(r, shown[1] || shown[2] || shown[4])
		if len(files) == 0 {
			name = ""
		}
		print(n, name)
		total = counts{total.lines + n.lines, total.words + n.words, total.chars + n.chars, total.bytes + n.bytes, max(total.longest, n.longest)}
		return err
	})
	if len(files) > 1 {
		print(total, "total")
	}
	return err
}

// widthFor gives the columns room for the sum of the files' sizes, as GNU wc does.
func widthFor(files []string) int {
	least, total := 1, int64(0)
	if len(files) == 0 {
		files = []string{"-"}
	}
	for _, name := range files {
		info, err := os.Stat(name)
		if name == "-" {
			info, err = os.Stdin.Stat()
		}
		switch {
		case err != nil:
		case info.Mode().IsRegular():
			total += info.Size()
		default:
			least = 7
		}
	}
	return max(least, len(fmt.Sprint(total)))
}

// printable measures the printable ASCII characters that a text begins with.
func printable(text []byte, inWord bool) (size, words int, endsInWord bool) {
	before := 0 // 1 within a word, so that counting needs no branch
	if inWord {
		before = 1
	}
	for ; size < len(text) && text[size]-' ' <= '~'-' '; size++ {
		here := min(int(text[size]-' '), 1)
		words, before = words+here&^before, here
	}
	return size, words, before == 1
}

// count reads r to its end. Only lines and bytes are counted unless all is true.
func count(r io.Reader, all bool) (n counts, err error) {
	block := make([]byte, 64<<10)
	kept, width, inWord := 0, 0, false
	for {
		size, err := r.Read(block[kept:])
		n.lines += bytes.Count(block[kept:kept+size], []byte{'\n'})
		n.bytes += size
		text := block[:kept+size]
		if kept = 0; !all {
			text = nil
		}
		for len(text) > 0 {
			if size, words, endsInWord := printable(text, inWord); size > 0 {
				text, width, inWord = text[size:], width+size, endsInWord
				n.chars, n.words, n.longest = n.chars+size, n.words+words, max(n.longest, width)
				continue
			}
			if err == nil && !utf8.FullRune(text) {
				kept = copy(block, text)
				break
			}
			char, length := utf8.DecodeRune(text)
			text = text[length:]
			if char != utf8.RuneError || length > 1 {
				n.chars++
			}
			switch {
			case char == '\n', char == '\r', char == '\f':
				width = 0
			case char == '\t':
				width += 8 - width%8
			case unicode.IsGraphic(char):
				width += terminal.Width(char)
			}
			n.longest = max(n.longest, width)
			if unicode.IsSpace(char) {
				inWord = false
			} else if !inWord {
				inWord = true
				n.words++
			}
		}
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}
