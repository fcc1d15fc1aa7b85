package sed

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// text reads what a, c and i take: the rest of the line, or the lines behind a
// backslash, each but the last with a backslash at its end.
func (p *parser) text() (string, error) {
	p.blank()
	if p.take('\\') {
		rest := strings.TrimLeft(p.src, " \t")
		if after, ok := strings.CutPrefix(rest, "\n"); ok {
			p.src = after
		}
		if p.src == "" {
			return "", nil
		}
	} else if p.src == "" || p.src[0] == '\n' {
		return "", errors.New("a, c and i need a text")
	}
	var b strings.Builder
	for i := 0; i < len(p.src); i++ {
		switch {
		case p.src[i] == '\n':
			p.src = p.src[i:]
			return b.String() + "\n", nil
		case p.src[i] == '\\' && i+1 < len(p.src):
			text, size := escape(p.src[i+1:])
			if size == 0 {
				text, size = p.src[i+1:i+2], 1
			}
			b.WriteString(text)
			i += size
		case p.src[i] != '\\':
			b.WriteByte(p.src[i])
		}
	}
	p.src = ""
	return b.String() + "\n", nil
}

// escape reads what follows a backslash where that stands for another character.
func escape(text string) (meaning string, size int) {
	if text == "" {
		return "", 0
	}
	if i := strings.IndexByte("afntvr", text[0]); i >= 0 {
		return "\a\f\n\t\v\r"[i : i+1], 1
	}
	base, digits := 0, 0
	switch text[0] {
	case 'd':
		base, digits = 10, 3
	case 'o':
		base, digits = 8, 3
	case 'x':
		base, digits = 16, 2
	default:
		return "", 0
	}
	for n := min(digits, len(text)-1); n > 0; n-- {
		if value, err := strconv.ParseUint(text[1:1+n], base, 8); err == nil {
			return string([]byte{byte(value)}), 1 + n
		}
	}
	return "", 0
}

// escapes turns \n, \t, \x41 and the like into the characters.
func escapes(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		meaning, size := escape(text[i+1:])
		if size == 0 {
			meaning, size = text[i:i+2], 1
		}
		b.WriteString(meaning)
		i += size
	}
	return b.String()
}

func (p *parser) substitution() (*substitution, error) {
	delim, err := p.delimiter('s')
	if err != nil {
		return nil, err
	}
	pattern, err := p.delimited(delim, true, "the pattern of s")
	if err != nil {
		return nil, err
	}
	with, err := p.delimited(delim, false, "the replacement of s")
	if err != nil {
		return nil, err
	}
	sub := &substitution{first: 1}
	var flags posixre.Flags
flags:
	for p.src != "" {
		c := p.src[0]
		switch {
		case c == 'g':
			sub.all = true
		case c == 'p':
			sub.print++
		case c == 'i', c == 'I':
			flags |= posixre.FoldCase
		case c == 'm', c == 'M':
			flags |= posixre.Multiline
		case c >= '0' && c <= '9':
			if sub.first = p.number(0); sub.first == 0 {
				return nil, errors.New("s counts matches from 1")
			}
			continue
		case c == 'w':
			p.src = p.src[1:]
			if sub.file = strings.TrimLeft(p.line(), " \t"); sub.file == "" {
				return nil, errors.New("missing file name after the w flag of s")
			}
			break flags
		case strings.IndexByte(" \t;\n}#", c) >= 0:
			break flags
		default:
			return nil, fmt.Errorf("s has no flag %c", c)
		}
		p.src = p.src[1:]
	}
	if sub.re, err = p.regexp(pattern, flags); err != nil {
		return nil, err
	}
	sub.with, sub.groups = pieces(with)
	if sub.re != nil && sub.groups > sub.re.Groups() {
		return nil, fmt.Errorf(`the replacement of s refers to \%d, a group that does not exist`, sub.groups)
	}
	return sub, nil
}

func (p *parser) delimiter(name byte) (rune, error) {
	delim, size := utf8.DecodeRuneInString(p.src)
	if size == 0 || delim == '\n' || delim == '\\' {
		return 0, fmt.Errorf("%c needs a delimiter, as in %c/a/b/", name, name)
	}
	p.src = p.src[size:]
	return delim, nil
}

// pieces splits a replacement, and returns the highest group it refers to.
func pieces(text string) (with []piece, groups int) {
	var b strings.Builder
	add := func(next piece) {
		if b.Len() > 0 {
			with = append(with, piece{text: b.String(), group: -1})
			b.Reset()
		}
		with = append(with, next)
	}
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '&':
			add(piece{group: 0})
		case text[i] != '\\' || i+1 == len(text):
			b.WriteByte(text[i])
		case text[i+1] >= '0' && text[i+1] <= '9':
			i++
			group := int(text[i] - '0')
			groups = max(groups, group)
			add(piece{group: group})
		case strings.IndexByte("ULulE", text[i+1]) >= 0:
			i++
			add(piece{group: -1, turn: text[i]})
		default:
			meaning, size := escape(text[i+1:])
			if size == 0 {
				meaning, size = text[i+1:i+2], 1
			}
			b.WriteString(meaning)
			i += size
		}
	}
	add(piece{group: -1})
	return with, groups
}

// letters reads the two parts of y.
func (p *parser) letters() (map[rune]rune, error) {
	delim, err := p.delimiter('y')
	if err != nil {
		return nil, err
	}
	var parts [2][]rune
	for i := range parts {
		text, err := p.delimited(delim, false, "y")
		if err != nil {
			return nil, err
		}
		parts[i] = []rune(strings.ReplaceAll(escapes(text), `\\`, `\`))
	}
	if len(parts[0]) != len(parts[1]) {
		return nil, errors.New("the two strings of y differ in length")
	}
	letters := map[rune]rune{}
	for i, r := range parts[0] {
		if _, ok := letters[r]; !ok {
			letters[r] = parts[1][i]
		}
	}
	return letters, nil
}
