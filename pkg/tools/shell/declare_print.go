package shell

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// attributeLetters are in the order in which bash prints them.
const attributeLetters = "aAinrxlu"

func (sh *Shell) attributes(name string, v expand.Variable) (letters string) {
	for _, letter := range attributeLetters {
		if strings.ContainsRune(v.Flags(), letter) || sh.vars.conversion(name) == letter {
			letters += string(letter)
		}
	}
	return letters
}

func hasAll(attributes string, wanted map[rune]bool) bool {
	return !strings.ContainsFunc(attributeLetters, func(letter rune) bool { return wanted[letter] && !strings.ContainsRune(attributes, letter) })
}

// printVariable prints a variable so that the shell can read it again. The command of `set` is "".
func (sh *Shell) printVariable(command, name string, v expand.Variable) {
	if command == "" || specialBuiltin(command) && sh.opts[posix] {
		sh.printf("%s", sh.declaration(command, name, v, singleQuote))
	} else {
		sh.printf("%s", sh.declaration("declare", name, v, doubleQuote))
	}
}

func doubleQuote(s string) string {
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return quote(s)
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(s) + `"`
}

func (sh *Shell) declaration(command, name string, v expand.Variable, quoted func(string) string) string {
	if command == "declare" {
		command += " -" + cmp.Or(sh.attributes(name, v), "-")
	}
	head := strings.TrimSpace(command + " " + name)
	var items []string
	switch {
	case !v.Set:
		return head + "\n"
	case v.Kind == expand.Indexed:
		for i, value := range v.List {
			if v.Indexes != nil {
				i = v.Indexes[i]
			}
			items = append(items, "["+strconv.Itoa(i)+"]="+quoted(value))
		}
	case v.Kind == expand.Associative:
		for _, key := range sortedKeys(v.Map) {
			subscript := key
			if !syntax.ValidName("_"+key) || key == "" {
				subscript = quoted(key)
			}
			items = append(items, "["+subscript+"]="+quoted(v.Map[key]))
		}
		items = append(items, "") // bash ends this list with a space
	case command == "" && strings.Contains(v.Str, "\n"): // `set | grep` needs one line each
		return head + "=" + quote(v.Str) + "\n"
	default:
		return head + "=" + quoted(v.Str) + "\n"
	}
	return head + "=(" + strings.Join(items, " ") + ")\n"
}
