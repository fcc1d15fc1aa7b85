package shell

import (
	"slices"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// fields expands words into the arguments of a command.
func (sh *Shell) fields(words []*syntax.Word) ([]string, error) {
	fields := make([]string, 0, len(words))
	for _, word := range words {
		var err error
		switch text := word.Lit(); {
		case text != "" && !strings.ContainsFunc(text, mayExpand):
			fields = append(fields, text)
		case slices.ContainsFunc(word.Parts, hasBrace):
			fields, err = sh.appendBraced(fields, *word)
		default:
			fields, err = sh.appendFields(fields, word)
		}
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// mayExpand reports whether a character of unquoted text can stand for something else.
func mayExpand(c rune) bool {
	return c >= '{' || c == '\\' || c == '*' || c == '?' || c == ']' || c == '('
}

func hasBrace(part syntax.WordPart) bool {
	lit, ok := part.(*syntax.Lit)
	return ok && strings.Contains(lit.Value, "{")
}

func (sh *Shell) appendBraced(fields []string, word syntax.Word) ([]string, error) {
	if !syntax.SplitBraces(&word) {
		return sh.appendFields(fields, &word)
	}
	for word, err := range expand.BracesSeq(nil, &word) {
		if err == nil {
			fields, err = sh.appendFields(fields, joinLiterals(word))
		}
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

func (sh *Shell) appendFields(fields []string, word *syntax.Word) ([]string, error) {
	if value, ok := sh.plainValue(word); ok {
		_, isQuoted := word.Parts[0].(*syntax.DblQuoted)
		if isQuoted || sh.isOneField(value) {
			return append(fields, value), nil
		}
	}
	pieces, err := sh.argument(word)
	if err != nil {
		return nil, err
	}
	if len(pieces) == 1 && pieces[0].kind != expandedPiece {
		return sh.appendPaths(fields, pieces)
	}
	split(pieces, sh.separators(), func(field []piece) {
		if err == nil {
			fields, err = sh.appendPaths(fields, field)
		}
	})
	return fields, err
}

// isOneField reports whether an unquoted value is sure to be neither split nor a pattern.
func (sh *Shell) isOneField(value string) bool {
	ifs := sh.separators()
	for i := range len(value) {
		if mayExpand(rune(value[i])) || strings.IndexByte(ifs, value[i]) >= 0 {
			return false
		}
	}
	return value != ""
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
// A field is valid only during its call of take.
func split(pieces []piece, ifs string, take func(field []piece)) {
	field := make([]piece, 0, 1)
	endedByBlank := false
	end := func(blank bool) {
		if len(field) > 0 || !blank && !endedByBlank {
			take(field)
		}
		field, endedByBlank = field[:0], blank && (len(field) > 0 || endedByBlank)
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
}

// splitLine cuts a line for `read` into at most limit fields, of which the last takes the
// rest. A negative limit is none. Unless raw, a backslash quotes the next character.
func splitLine(line, ifs string, limit int, raw bool) []string {
	var fields []string
	s := lineScanner{line: line, ifs: ifs, raw: raw}
	for s.skipBlanks(); s.at < len(line); {
		start := s.at
		for s.at < len(line) && !s.isSeparator() {
			s.advance()
		}
		end := s.at
		s.skipBlanks()
		if s.at < len(line) && s.isSeparator() {
			s.advance()
			s.skipBlanks()
		}
		if len(fields) == limit-1 && s.at < len(line) {
			end = s.skipRest()
		}
		if raw {
			fields = append(fields, line[start:end])
		} else {
			fields = append(fields, unescape(line[start:end]))
		}
	}
	return fields
}

// A lineScanner goes through the characters of a line. A backslash and what it quotes are one character.
type lineScanner struct {
	line, ifs string
	raw       bool
	at        int
}

func (s *lineScanner) isQuoted() bool { return !s.raw && s.line[s.at] == '\\' }

func (s *lineScanner) isSeparator() bool {
	return !s.isQuoted() && strings.Contains(s.ifs, firstCharacter(s.line[s.at:]))
}

func (s *lineScanner) isBlank() bool { return isBlank(s.line[s.at:s.at+1]) && s.isSeparator() }

func (s *lineScanner) advance() {
	if s.isQuoted() {
		s.at++
	}
	s.at += len(firstCharacter(s.line[s.at:]))
}

func (s *lineScanner) skipBlanks() {
	for s.at < len(s.line) && s.isBlank() {
		s.at++
	}
}

// skipRest goes to the end of the line, and returns where the blanks before that begin.
func (s *lineScanner) skipRest() (end int) {
	for s.skipBlanks(); s.at < len(s.line); s.skipBlanks() {
		s.advance()
		end = s.at
	}
	return end
}
