package shell

import (
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// fields expands words into the arguments of a command.
func (sh *Shell) fields(words []*syntax.Word) ([]string, error) {
	fields := make([]string, 0, len(words))
	add := func(word *syntax.Word) error {
		pieces, err := sh.argument(word)
		for _, field := range split(pieces, sh.separators()) {
			if err == nil {
				fields, err = sh.appendPaths(fields, field)
			}
		}
		return err
	}
	for _, word := range words {
		braced := *word
		if !syntax.SplitBraces(&braced) {
			if err := add(word); err != nil {
				return nil, err
			}
			continue
		}
		for word, err := range expand.BracesSeq(&sh.config, &braced) {
			if err == nil {
				err = add(joinLiterals(word))
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return fields, nil
}

// argument expands a word. Bash expands the tilde in one that looks like an assignment: of=~/x.
func (sh *Shell) argument(word *syntax.Word) ([]piece, error) {
	if sh.opts[posix] || len(word.Parts) == 0 {
		return sh.pieces(word, 0)
	}
	if lit, ok := word.Parts[0].(*syntax.Lit); ok {
		if name, value, ok := strings.Cut(lit.Value, "="); ok && syntax.ValidName(name) {
			pieces, err := sh.pieces(wordOf(append([]syntax.WordPart{&syntax.Lit{Value: value}}, word.Parts[1:]...)...), inAssignment)
			return append([]piece{{name + "=", barePiece}}, pieces...), err
		}
	}
	return sh.pieces(word, 0)
}

// joinLiterals rejoins the text that brace expansion cut, so that ~{a,b} has a tilde prefix.
func joinLiterals(word *syntax.Word) *syntax.Word {
	var parts []syntax.WordPart
	var run *syntax.Lit
	for _, part := range word.Parts {
		switch lit, ok := part.(*syntax.Lit); {
		case !ok:
			parts, run = append(parts, part), nil
		case run == nil:
			run = &syntax.Lit{Value: lit.Value}
			parts = append(parts, run)
		default:
			run.Value += lit.Value
		}
	}
	return wordOf(parts...)
}

// separators is the value of IFS.
func (sh *Shell) separators() string {
	if v := sh.vars.get("IFS"); v.Set {
		return v.String()
	}
	return " \t\n"
}

func firstCharacter(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return s[:size]
}

func isBlank(c string) bool { return c == " " || c == "\t" || c == "\n" }

// split cuts a word into fields (POSIX, 2.6.5). A separator other than white space ends a
// field even if that is empty, and absorbs the white space around it.
func split(pieces []piece, ifs string) [][]piece {
	if len(pieces) == 1 && pieces[0].kind != expandedPiece {
		return [][]piece{pieces}
	}
	var fields [][]piece
	var field []piece
	endedByBlank := false
	end := func(blank bool) {
		if field != nil || !blank && !endedByBlank {
			fields = append(fields, field)
		}
		field, endedByBlank = nil, blank && (field != nil || endedByBlank)
	}
	for _, p := range pieces {
		switch p.kind {
		case boundaryPiece:
			end(true)
			endedByBlank = false
		case expandedPiece:
			for text := p.text; text != ""; {
				i := strings.IndexAny(text, ifs)
				if i < 0 {
					field = append(field, piece{text, barePiece})
					break
				}
				if i > 0 {
					field = append(field, piece{text[:i], barePiece})
				}
				separator := firstCharacter(text[i:])
				end(isBlank(separator))
				text = text[i+len(separator):]
			}
		default:
			field = append(field, p)
		}
	}
	end(true)
	return fields
}

// splitLine cuts a line for `read` into at most limit fields, of which the last takes the
// rest. A negative limit is none. Unless raw, a backslash quotes the next character.
func splitLine(line, ifs string, limit int, raw bool) []string {
	var chars []piece
	for line != "" {
		c := piece{firstCharacter(line), barePiece}
		if c.text == `\` && !raw {
			line = line[1:]
			c.text = firstCharacter(line)
		} else if strings.Contains(ifs, c.text) {
			c.kind = boundaryPiece
		}
		chars, line = append(chars, c), line[len(c.text):]
	}
	blank := func(c piece) bool { return c.kind == boundaryPiece && isBlank(c.text) }
	skipBlanks := func() {
		for len(chars) > 0 && blank(chars[0]) {
			chars = chars[1:]
		}
	}
	for len(chars) > 0 && blank(chars[len(chars)-1]) {
		chars = chars[:len(chars)-1]
	}
	var fields []string
	for skipBlanks(); len(chars) > 0; {
		rest := chars
		for len(chars) > 0 && chars[0].kind != boundaryPiece {
			chars = chars[1:]
		}
		field := rest[:len(rest)-len(chars)]
		if skipBlanks(); len(chars) > 0 && chars[0].kind == boundaryPiece {
			chars = chars[1:]
			skipBlanks()
		}
		if len(fields) == limit-1 && len(chars) > 0 {
			return append(fields, joined(rest))
		}
		fields = append(fields, joined(field))
	}
	return fields
}
