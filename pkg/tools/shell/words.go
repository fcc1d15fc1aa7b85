package shell

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// maxExpansion bounds the bytes that one word may expand to.
const maxExpansion = 256 << 20

var errTooLarge = errors.New("cannot expand a word to more than 256 MiB")

// An expansionError ends a script wherever it occurs (POSIX, 2.8.1).
type expansionError struct{ error }

// A piece is a part of an expanded word, before field splitting and pathname expansion.
type piece struct {
	text string
	kind pieceKind
}

type pieceKind uint8

const (
	barePiece     pieceKind = iota // unquoted source text: a pattern, but not split
	quotedPiece                    // neither a pattern nor split
	expandedPiece                  // the result of an unquoted expansion: both
	boundaryPiece                  // between the elements of a list; its text joins them where there are no fields
)

// A position says where the parts of a word stand.
type position uint8

const (
	inQuotes     position = 1 << iota
	inDocument            // with inQuotes: \" is no escape
	inOperand             // the word of ${x-word}
	inAssignment          // a tilde may follow a colon
)

// result is the kind of piece that an expansion yields at this position.
func (at position) result() pieceKind {
	if at&inQuotes != 0 {
		return quotedPiece
	}
	return expandedPiece
}

// An expansion collects the pieces of one word (POSIX, 2.6).
type expansion struct {
	sh        *Shell
	pieces    []piece
	size      int
	emptyList bool // a "$@" without elements, for which quotes yield no field
}

func (e *expansion) add(text string, kind pieceKind) {
	e.pieces = append(e.pieces, piece{text, kind})
	e.size += len(text)
}

// pieces expands a word, which may be nil.
func (sh *Shell) pieces(word *syntax.Word, at position) ([]piece, error) {
	if word == nil {
		return nil, nil
	}
	e := expansion{sh: sh}
	if err := e.parts(word.Parts, at); err != nil {
		return nil, expansionError{err}
	}
	return e.pieces, nil
}

// text expands a word to one string.
func (sh *Shell) text(word *syntax.Word, at position) (string, error) {
	if value, ok := sh.plainValue(word); ok {
		return value, nil
	}
	pieces, err := sh.pieces(word, at)
	if len(pieces) > 1 && at&inAssignment != 0 { // such as s="$s$line"
		return sh.joiner.Join(pieces[0].text, joined(pieces[1:])), err
	}
	return joined(pieces), err
}

// plainValue is a short way for the most common words, $name and "$name", if the name has a string.
func (sh *Shell) plainValue(word *syntax.Word) (value string, ok bool) {
	if word == nil || len(word.Parts) != 1 {
		return "", false
	}
	part := word.Parts[0]
	if quoted, ok := part.(*syntax.DblQuoted); ok && len(quoted.Parts) == 1 {
		part = quoted.Parts[0]
	}
	pe, ok := part.(*syntax.ParamExp)
	if !ok || !pe.Short || pe.Index != nil || pe.Param.Value == "@" || pe.Param.Value == "*" {
		return "", false
	}
	v := environ{sh}.Get(pe.Param.Value)
	return v.Str, v.Set && v.Kind == expand.String
}

func joined(pieces []piece) string {
	if len(pieces) == 1 {
		return pieces[0].text
	}
	var text strings.Builder
	for _, p := range pieces {
		text.WriteString(p.text)
	}
	return text.String()
}

func (e *expansion) parts(parts []syntax.WordPart, at position) error {
	for i, part := range parts {
		if lit, ok := part.(*syntax.Lit); ok {
			e.literal(rawBytes(lit.Value), at, i == 0, i == len(parts)-1)
		} else if err := e.part(part, at); err != nil {
			return err
		}
		if e.size > maxExpansion {
			return errTooLarge
		}
	}
	return nil
}

func (e *expansion) part(part syntax.WordPart, at position) error {
	switch part := part.(type) {
	case *syntax.SglQuoted:
		return e.singleQuoted(part, at)
	case *syntax.DblQuoted:
		count, size := len(e.pieces), e.size
		e.emptyList = false
		err := e.parts(part.Parts, inQuotes)
		if e.emptyList && e.size == size {
			e.pieces = e.pieces[:count]
		} else if len(e.pieces) == count {
			e.add("", quotedPiece)
		}
		e.emptyList = false
		return err
	case *syntax.ParamExp:
		return e.parameter(part, at)
	case *syntax.CmdSubst:
		var out strings.Builder
		err := e.sh.substitute(&out, part)
		e.add(strings.TrimRight(strings.ReplaceAll(out.String(), "\x00", ""), "\n"), at.result())
		return err
	case *syntax.ArithmExp:
		n, err := e.sh.arithmetic(part.X)
		e.add(strconv.Itoa(n), at.result())
		return err
	case *syntax.ProcSubst:
		name, err := e.sh.substituteProcess(part)
		e.add(name, quotedPiece)
		return err
	case *syntax.ExtGlob:
		// The parser leaves the inside as text. As an operand it is one word, blanks and all.
		source := rawBytes(part.Op.String()+part.Pattern.Value) + ")"
		if !strings.ContainsAny(source, "$`'\"") {
			e.literal(source, at, false, false)
			return nil
		}
		pe, err := parseParameter("_-" + source)
		if err != nil {
			return err
		}
		return e.parts(pe.Exp.Word.Parts, at)
	}
	return fmt.Errorf("cannot expand %s", sourceText(part))
}

func (e *expansion) singleQuoted(part *syntax.SglQuoted, at position) error {
	switch {
	case part.Dollar:
		e.add(unescapeC(rawBytes(part.Value)), quotedPiece)
		return nil
	case at&inQuotes != 0: // in "${x-'$y'}" they are ordinary characters
		word, err := syntax.NewParser().Document(strings.NewReader("'" + part.Value + "'"))
		if err != nil {
			return err
		}
		return e.parts(word.Parts, at)
	}
	e.add(rawBytes(part.Value), quotedPiece)
	return nil
}

// unescapeC replaces the escapes of $'...'.
func unescapeC(text string) string {
	var out strings.Builder
	for text != "" {
		part, rest := text[:1], text[1:]
		if strings.HasPrefix(text, `\c`) && len(text) > 2 {
			part, rest = string(text[2]&0x1f), text[3:]
		} else if part == `\` {
			part, rest = escape(text)
		}
		if part == "\x00" {
			break
		}
		out.WriteString(part)
		text = rest
	}
	return out.String()
}

func wordOf(parts ...syntax.WordPart) *syntax.Word { return &syntax.Word{Parts: parts} }

// literal adds source text, which may be the first and the last part of its word.
func (e *expansion) literal(text string, at position, first, last bool) {
	if at&inQuotes != 0 {
		e.add(unescapeQuoted(text, at), quotedPiece)
		return
	}
	kind, tildeEnds := barePiece, "/:"
	if at&inOperand != 0 {
		kind = expandedPiece
	}
	done := 0
	quote := func(from, to int, meaning string) {
		if from > done {
			e.add(text[done:from], kind)
		}
		e.add(meaning, quotedPiece)
		done = to
	}
	for i := 0; i < len(text); i = max(i+1, done) {
		switch {
		case text[i] == '\\' && i+1 < len(text):
			_, size := utf8.DecodeRuneInString(text[i+1:])
			quote(i, i+1+size, text[i+1:i+1+size])
		case text[i] == '~' && (i == 0 && first || i > done && text[i-1] == ':' && at&inAssignment != 0):
			end := i + strings.IndexAny(text[i:]+"/", tildeEnds)
			if home, ok := e.sh.home(text[i+1 : end]); ok && (last || end < len(text)) {
				quote(i, end, home)
			}
		}
	}
	if done < len(text) {
		e.add(text[done:], kind)
	}
}

func unescapeQuoted(text string, at position) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			c := text[i+1]
			if c == '\\' || c == '$' || c == '`' || c == '"' && at&inDocument == 0 || c == '}' && at&inOperand != 0 {
				i++
			}
		}
		out.WriteByte(text[i])
	}
	return out.String()
}

// home returns the directory that ~name stands for.
func (sh *Shell) home(name string) (string, bool) {
	if i := slices.Index([]string{"", "+", "-"}, name); i >= 0 {
		if v := sh.vars.get([]string{"HOME", "PWD", "OLDPWD"}[i]); v.Set {
			return v.Str, true
		}
	}
	db, err := account.Read(os.DirFS("/"))
	if err != nil {
		return "", false
	}
	user, err := db.Find(name)
	if name == "" { // services start without HOME
		user, err = db.FindUID(uint32(os.Getuid()))
	}
	return user.Home, err == nil
}
