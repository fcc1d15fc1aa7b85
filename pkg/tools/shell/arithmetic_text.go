package shell

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// The parser reads an arithmetic expression before it is expanded, so it rejects $(($name = 4)) and $((a $op b)).
// This file turns such an expression into one word, which is parsed after its expansion. Its operators pass as the
// bytes of parsable do, so that quoted text which only looks like an expression comes out unchanged.

const (
	operators     = "+-*/%=!^~?:,[]" // those that mean nothing in a command line
	maxExpression = 1024             // bounds the search for the end of each
)

// hideArithmetic treats the expressions of (( )), $(( )) and let that stand on one line.
func hideArithmetic(text string) string {
	if !strings.Contains(text, "((") && !strings.Contains(text, "let ") {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		isInTest := false // in [[ ]], where parentheses group
		for at := 0; at < len(line); {
			before, rest := byte(' '), line[at:min(at+maxExpression, len(line))]
			if at > 0 {
				before = line[at-1]
			}
			hidden, size := rest[:1], 1
			switch {
			case strings.HasPrefix(rest, "[[ "), strings.HasPrefix(rest, " ]]"):
				isInTest = rest[0] == '['
			case strings.HasPrefix(rest, "((") && (before == '$' || !isInTest && before != '<' && before != '>'):
				hidden, size = hideParenthesized(rest)
			case strings.HasPrefix(rest, "let ") && precedesCommand(line[:at]):
				hidden, size = hideLet(rest)
			}
			out.WriteString(hidden)
			at += size
		}
	}
	return out.String()
}

// hideLet takes a text that starts with "let ", and returns what replaces its first size bytes.
func hideLet(text string) (hidden string, size int) {
	size = unnested(text, ";&|<>)\n")
	name, operands := "let ", text[len("let "):size]
	if strings.Contains(operands, " #") || strings.Contains(operands, "\t#") {
		name = asWord(name, "l") // the parser takes a comment only after an ordinary command
	}
	return name + hideEach(hideArithmetic(operands), " ", operators), size
}

// precedesCommand reports whether a command may follow the start of a line.
func precedesCommand(start string) bool {
	start = strings.TrimRight(start, " \t")
	endsWith := func(end string) bool { return strings.HasSuffix(start, end) }
	return start == "" || slices.ContainsFunc(strings.Fields("; & | ( ) { ! if then else elif while until do"), endsWith)
}

// hideParenthesized takes a text that starts with "((", and returns what replaces its first size bytes.
func hideParenthesized(text string) (hidden string, size int) {
	end := 2 + unnested(text[2:], ")")
	if !strings.HasPrefix(text[end:], "))") {
		return "(", 1
	}
	inner := hideArithmetic(text[2:end])
	return "((" + hideEach(inner, ";", operators+"<>&|() \t"), end
}

// hideEach hides the characters in those of the separated expressions that need it.
func hideEach(text, separator, characters string) string {
	end := unnested(text, separator)
	first := text[:end]
	if needsExpansion(first) {
		first = asWord(first, characters)
	}
	if end == len(text) {
		return first
	}
	return first + separator + hideEach(text[end+1:], separator, characters)
}

// needsExpansion reports whether an expression has expansions, and cannot be parsed with them.
func needsExpansion(expression string) bool {
	if !strings.ContainsAny(expression, "$`") {
		return false
	}
	_, err := syntax.NewParser().Arithmetic(strings.NewReader(expression))
	return err != nil
}

// asWord hides the characters where they stand outside of quotes and expansions.
func asWord(expression, characters string) string {
	var out strings.Builder
	for expression != "" {
		size := tokenSize(expression)
		if size == 1 && strings.IndexByte(characters, expression[0]) >= 0 {
			out.WriteRune(byteBase + rune(expression[0]))
		} else {
			out.WriteString(expression[:size])
		}
		expression = expression[size:]
	}
	return out.String()
}

// unnested returns the index of the first of the characters outside of quotes, expansions and parentheses, or the text's length.
func unnested(text, characters string) int {
	at, depth := 0, 0
	for ; at < len(text); at += tokenSize(text[at:]) {
		switch c := text[at]; {
		case depth == 0 && strings.IndexByte(characters, c) >= 0:
			return at
		case c == '(':
			depth++
		case c == ')':
			depth--
		}
	}
	return at
}

// tokenSize returns the size of the quotation, escape, expansion or other byte that a text starts with.
func tokenSize(text string) int {
	size := 1
	switch {
	case strings.HasPrefix(text, "${"):
		size = 3 + unnested(text[2:], "}")
	case strings.HasPrefix(text, "$("):
		size = 3 + unnested(text[2:], ")")
	case text[0] == '$', text[0] == '\\':
		size = 2
	case strings.IndexByte("\"'`", text[0]) >= 0:
		quoted, _, _ := strings.Cut(text[1:], text[:1])
		size = len(quoted) + 2
	}
	return min(size, len(text))
}
