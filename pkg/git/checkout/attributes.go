package checkout

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads .gitattributes, as gitattributes(5) describes it.

// The states of an attribute that has no value. No value has a space.
const (
	set         = "is set"
	unset       = "is unset"
	unspecified = ""
)

// A rule is a line of a .gitattributes. It has either a pattern or the name of a macro.
type rule struct {
	pattern  *regexp.Regexp // for a path from the top
	macro    string
	settings []string // as they are written, such as -text or eol=crlf
}

var builtInRules = []rule{{macro: "binary", settings: []string{"-text"}}}

// parseRules skips the lines that git skips.
func parseRules(dir, text string) (rules []rule) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		pattern := strings.Fields(line)[0]
		rest := line[len(pattern):]
		if quoted, err := strconv.QuotedPrefix(line); err == nil && line[0] == '"' {
			pattern, _ = strconv.Unquote(quoted) // it is valid
			rest = line[len(quoted):]
		}
		macro, isMacro := strings.CutPrefix(pattern, "[attr]")
		expression, err := regexp.Compile(expressionOf(dir, pattern))
		switch {
		case isMacro && dir == ".":
			rules = append(rules, rule{macro: macro, settings: strings.Fields(rest)})
		case !isMacro && err == nil:
			rules = append(rules, rule{pattern: expression, settings: strings.Fields(rest)})
		}
	}
	return rules
}

var patternPart = regexp.MustCompile(`\[[!^]?\]?(\[:\w+:\]|[^\]])*\]|\\.|.`)

// expressionOf translates a pattern of gitignore(5).
func expressionOf(dir, pattern string) string {
	if !strings.Contains(pattern, "/") {
		pattern = "**/" + strings.ReplaceAll(pattern, "**", "*")
	}
	expression := "(?s)^"
	if dir != "." {
		expression += regexp.QuoteMeta(dir + "/")
	}
	for segment := range strings.SplitAfterSeq(strings.TrimPrefix(pattern, "/"), "/") {
		switch segment {
		case "**/":
			expression += "(.*/)?"
		case "**":
			expression += ".+"
		default:
			expression += patternPart.ReplaceAllStringFunc(segment, expressionOfPart)
		}
	}
	return expression + "$"
}

func expressionOfPart(part string) string {
	switch {
	case part == "*":
		return "[^/]*"
	case part == "?":
		return "[^/]"
	case strings.HasPrefix(part, "[!"):
		return "[^" + part[2:]
	case part[0] == '[':
		return part
	}
	return regexp.QuoteMeta(strings.TrimPrefix(part, `\`))
}

// attributes has the state or the value of each attribute of a file.
type attributes map[string]string

func attributesOf(name string, rules []rule) attributes {
	a := attributes{}
	for _, r := range slices.Backward(rules) {
		if r.pattern != nil && r.pattern.MatchString(name) {
			a.fill(r.settings, rules)
		}
	}
	return a
}

// fill adds the attributes that no later setting has decided.
func (a attributes) fill(settings []string, rules []rule) {
	for _, setting := range slices.Backward(settings) {
		name, value, hasValue := strings.Cut(strings.TrimLeft(setting, "-!"), "=")
		if _, isDecided := a[name]; isDecided {
			continue
		}
		switch {
		case setting[0] == '-':
			a[name] = unset
		case setting[0] == '!':
			a[name] = unspecified
		case hasValue:
			a[name] = value
		default:
			a[name] = set
			a.fill(macroOf(name, rules), rules)
		}
	}
}

func macroOf(name string, rules []rule) (settings []string) {
	for _, r := range rules {
		if r.macro == name {
			settings = r.settings
		}
	}
	return settings
}
