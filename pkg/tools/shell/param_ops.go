package shell

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// slice is ${x:offset:length}, of characters or of elements.
func (sh *Shell) slice(p parameter, s *syntax.Slice) ([]string, error) {
	v := p.variable
	ofText := p.list == "" || v.Kind == expand.String
	switch {
	case p.name == p.list:
		v.List = append([]string{sh.name}, p.values...)
	case len(p.values) == 0:
		return nil, nil
	default:
		v.List = p.values
	}
	offset, err := sh.arithmetic(s.Offset)
	length := math.MaxInt
	if err == nil && s.Length != nil {
		length, err = sh.arithmetic(s.Length)
	}
	if err != nil {
		return nil, err
	}
	if ofText {
		text, err := sh.substring(p, offset, length)
		return []string{text}, err
	}
	from, _ := locate(v, offset)
	items := v.List[from:]
	if length < 0 && len(items) > 0 {
		return nil, fmt.Errorf("substring of %s has a negative length", p.name)
	}
	return items[:min(max(length, 0), len(items))], nil
}

// substring counts a negative offset or length from the end.
func (sh *Shell) substring(p parameter, offset, length int) (string, error) {
	text := p.values[0]
	if offset < 0 {
		offset += sh.cursor.Count(text)
	}
	if offset < 0 {
		return "", nil
	}
	if length < 0 && offset < sh.cursor.Count(text) {
		length += sh.cursor.Count(text) - offset
		if length < 0 {
			return "", fmt.Errorf("substring of %s has a negative length", p.name)
		}
	}
	return sh.cursor.Slice(text, offset, length), nil
}

// transform applies one of # ## % %% ^ ^^ , ,, and @ to each value.
func (sh *Shell) transform(p parameter, exp *syntax.Expansion) ([]string, error) {
	pieces, err := sh.pieces(exp.Word, 0)
	if err != nil {
		return nil, err
	}
	operand, op := sh.pattern(patternSource(pieces)), exp.Op.String()
	doubled := len(op) == 2
	values := slices.Clone(p.values)
	for i, value := range values {
		switch op[0] {
		case '#':
			values[i] = value[max(operand.prefix(value, doubled), 0):]
		case '%':
			if start := operand.suffix(value, doubled); start >= 0 {
				values[i] = value[:start]
			}
		case '^':
			values[i] = changeCase(value, operand, doubled, strings.ToUpper)
		case ',':
			values[i] = changeCase(value, operand, doubled, strings.ToLower)
		default:
			if values[i], err = sh.convert(p, joined(pieces), value); err != nil {
				return nil, err
			}
		}
	}
	return values, nil
}

func changeCase(text string, only pattern, all bool, change func(string) string) string {
	if all && only == nil && utf8.ValidString(text) {
		return change(text)
	}
	chars := strings.Split(text, "")
	for i, c := range chars {
		if (all || i == 0) && utf8.ValidString(c) && (only == nil || only.matches(c)) {
			chars[i] = change(c)
		}
	}
	return strings.Join(chars, "")
}

// convert is ${x@letter}.
func (sh *Shell) convert(p parameter, letter, value string) (string, error) {
	switch {
	case letter == "Q" && strings.ContainsFunc(value, unicode.IsControl):
		return quote(value), nil
	case letter == "Q":
		return singleQuote(value), nil
	case letter == "E":
		return unescapeC(value), nil
	case letter == "U" || letter == "u":
		return changeCase(value, nil, letter == "U", strings.ToUpper), nil
	case letter == "L":
		return changeCase(value, nil, true, strings.ToLower), nil
	case letter == "a":
		return p.variable.Flags(), nil
	case letter == "P" && p.subscript == nil:
		return sh.Prompt(p.name), nil
	}
	return "", fmt.Errorf("cannot expand ${%s@%s}: the operator is not supported", p.name, letter)
}

// replaceIn is ${x/pattern/text}.
func (sh *Shell) replaceIn(values []string, r *syntax.Replace) ([]string, error) {
	from, to := replaceOperands(r)
	pieces, err := sh.pieces(from, 0)
	if err != nil {
		return nil, err
	}
	with, err := sh.pieces(to, 0)
	if err != nil {
		return nil, err
	}
	source, anchor := patternSource(pieces), byte(0)
	if source == "" {
		return values, nil
	}
	if !r.All && (source[0] == '#' || source[0] == '%') {
		source, anchor = source[1:], source[0]
	}
	p, values := sh.pattern(source), slices.Clone(values)
	for i, value := range values {
		var out strings.Builder
		for {
			start, end := p.find(value, anchor)
			if start < 0 || end < 0 {
				break
			}
			out.WriteString(value[:start])
			out.WriteString(replacement(with, value[start:end]))
			if out.Len() > maxExpansion {
				return nil, errTooLarge
			}
			if value = value[end:]; !r.All || value == "" {
				break
			}
		}
		values[i] = out.String() + value
	}
	return values, nil
}

// find returns the leftmost longest match; one of the offsets is negative if there is none.
func (p pattern) find(text string, anchor byte) (start, end int) {
	switch {
	case anchor == '%':
		return p.suffix(text, true), len(text)
	case anchor == '#' || text == "" || p[0].op == '*' && p[0].alternatives == nil:
		return 0, p.prefix(text, true)
	}
	if len(p) == 1 && p[0].isText() {
		start = strings.Index(text, p[0].text)
		return start, start + len(p[0].text)
	}
	for start := range text {
		if size := p.prefix(text[start:], true); size > 0 {
			return start, start + size
		}
	}
	return -1, -1
}

// replacement puts the match in place of each unquoted &.
func replacement(with []piece, match string) string {
	var out strings.Builder
	for _, p := range with {
		if p.kind != quotedPiece && strings.ContainsAny(p.text, `&\`) {
			p.text = strings.NewReplacer(`\&`, "&", `\\`, `\`, "&", match).Replace(p.text)
		}
		out.WriteString(p.text)
	}
	return out.String()
}

// replaceOperands corrects the parser's reading of ${x////_}: a slash right after the
// operator // begins the pattern.
func replaceOperands(r *syntax.Replace) (from, to *syntax.Word) {
	if !r.All || r.Orig != nil {
		return r.Orig, r.With
	}
	from = wordOf(&syntax.Lit{Value: "/"})
	if r.With == nil {
		return from, nil
	}
	for i, part := range r.With.Parts {
		if lit, ok := part.(*syntax.Lit); ok {
			if at := strings.IndexByte(strings.NewReplacer(`\\`, "..", `\/`, "..").Replace(lit.Value), '/'); at >= 0 {
				from.Parts = append(from.Parts, &syntax.Lit{Value: lit.Value[:at]})
				to = wordOf(&syntax.Lit{Value: lit.Value[at+1:]})
				to.Parts = append(to.Parts, r.With.Parts[i+1:]...)
				break
			}
		}
		from.Parts = append(from.Parts, part)
	}
	return from, to
}
