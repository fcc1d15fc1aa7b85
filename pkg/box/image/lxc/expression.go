package lxc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// words splits an expression: names with dots, texts in quotes (of which the first quote
// stays), numbers and signs.
func words(text string) (list []string, err error) {
	for {
		if text = strings.TrimLeftFunc(text, unicode.IsSpace); text == "" {
			return list, nil
		}
		n := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '.' })
		switch {
		case n < 0:
			n = len(text)
		case text[0] == '"' || text[0] == '\'':
			end := strings.IndexByte(text[1:], text[0])
			if end < 0 {
				return nil, fmt.Errorf("unterminated %s", text)
			}
			list, text = append(list, `"`+text[1:end+1]), text[end+2:]
			continue
		case n == 0 && (strings.HasPrefix(text, "==") || strings.HasPrefix(text, "!=") || strings.HasPrefix(text, "&&") || strings.HasPrefix(text, "||")):
			n = 2
		case n == 0:
			n = 1
		}
		list, text = append(list, text[:n]), text[n:]
	}
}

type parser struct{ words []string }

func (p *parser) take(any ...string) bool {
	if len(p.words) == 0 || !slices.Contains(any, p.words[0]) {
		return false
	}
	p.words = p.words[1:]
	return true
}

func compile(text string) (expression, error) {
	list, err := words(text)
	if err != nil {
		return nil, err
	}
	p := &parser{list}
	e, err := p.or()
	if err == nil && len(p.words) > 0 {
		err = fmt.Errorf("cannot use %q in %q", strings.TrimPrefix(p.words[0], `"`), text)
	}
	return e, err
}

func (p *parser) or() (expression, error) {
	left, err := p.and()
	for err == nil && p.take("or", "||") {
		a := left
		var b expression
		b, err = p.and()
		left = func(v values) string { return bool2text(truth(a(v)) || truth(b(v))) }
	}
	return left, err
}

func (p *parser) and() (expression, error) {
	left, err := p.not()
	for err == nil && p.take("and", "&&") {
		a := left
		var b expression
		b, err = p.not()
		left = func(v values) string { return bool2text(truth(a(v)) && truth(b(v))) }
	}
	return left, err
}

func (p *parser) not() (expression, error) {
	negative := false
	for p.take("not", "!") {
		negative = !negative
	}
	e, err := p.compare()
	if err != nil || !negative {
		return e, err
	}
	return func(v values) string { return bool2text(!truth(e(v))) }, nil
}

func (p *parser) compare() (expression, error) {
	a, err := p.value()
	if err != nil {
		return nil, err
	}
	equal := p.take("==")
	if !equal && !p.take("!=") {
		return a, nil
	}
	b, err := p.value()
	return func(v values) string { return bool2text((a(v) == b(v)) == equal) }, err
}

// value reads a text, a name or config_get(NAME, DEFAULT), and the filter default.
func (p *parser) value() (expression, error) {
	if len(p.words) == 0 {
		return nil, fmt.Errorf("a value is missing")
	}
	word := p.words[0]
	p.words = p.words[1:]
	var e expression
	var err error
	switch {
	case word[0] == '"':
		e = func(values) string { return word[1:] }
	case word == "config_get" && p.take("("):
		e, err = p.config()
	case unicode.IsDigit(rune(word[0])):
		e = func(values) string { return word }
	case unicode.IsLetter(rune(word[0])):
		e = name(word)
	default:
		err = fmt.Errorf("cannot use %q as a value", word)
	}
	for err == nil && p.take("|") {
		if !p.take("default") || !p.take(":") {
			return nil, fmt.Errorf("the only supported filter is default:VALUE")
		}
		given := e
		var other expression
		other, err = p.value()
		e = func(v values) string { return cmp.Or(given(v), other(v)) }
	}
	return e, err
}

func (p *parser) config() (expression, error) {
	key, err := p.value()
	if err != nil {
		return nil, err
	}
	other := expression(func(values) string { return "" })
	if p.take(",") {
		if other, err = p.value(); err != nil {
			return nil, err
		}
	}
	if !p.take(")") {
		return nil, fmt.Errorf("config_get has no )")
	}
	return func(v values) string {
		if value, ok := v.maps["config"][key(v)]; ok {
			return value
		}
		return other(v)
	}, nil
}

// name reads trigger, path, or a value of a map, such as container.name.
func name(word string) expression {
	in, key, dotted := strings.Cut(word, ".")
	return func(v values) string {
		if dotted {
			return v.maps[in][key]
		}
		return v.own[word]
	}
}
