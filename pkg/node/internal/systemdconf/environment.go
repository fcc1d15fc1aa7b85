package systemdconf

import (
	"fmt"
	"os"
	"strings"
)

// Unquoted splits a line as systemd does, and removes quotes and the backslash of each escape.
func Unquoted(line string) []string {
	list, _ := words(line)
	for i, word := range list {
		var plain strings.Builder
		var quote byte
		for j := 0; j < len(word); j++ {
			switch c := word[j]; {
			case c == '\\' && j+1 < len(word):
				j++
				plain.WriteByte(word[j])
			case quote != 0 && c == quote:
				quote = 0
			case quote == 0 && (c == '"' || c == '\''):
				quote = c
			default:
				plain.WriteByte(c)
			}
		}
		list[i] = plain.String()
	}
	return list
}

// Environment returns the variables that a service sets with Environment=.
func (list Settings) Environment() map[string]string {
	variables := map[string]string{}
	for _, line := range list.Values("Service", "Environment") {
		for _, word := range Unquoted(line) {
			if name, value, assigns := strings.Cut(word, "="); assigns {
				variables[name] = value
			}
		}
	}
	return variables
}

// EnvironmentFile returns the variables in the text of an EnvironmentFile=.
func EnvironmentFile(text []byte) map[string]string {
	variables := map[string]string{}
	for _, s := range Parse(text) {
		value := s.Value
		if strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'") {
			value = strings.Join(Unquoted(value), " ")
		}
		variables[s.Key] = value
	}
	return variables
}

// Expand returns the words of a command line with the variables in place: $NAME is any number of
// words, and ${NAME} a part of one. known is false if it has another variable, or a specifier.
func Expand(command string, variables map[string]string) (expanded []string, known bool) {
	known = true
	value := func(name string) string {
		text, set := variables[name]
		known = known && set
		return text
	}
	for _, word := range Unquoted(command) {
		if name, isList := strings.CutPrefix(word, "$"); isList && !strings.HasPrefix(name, "{") {
			expanded = append(expanded, Unquoted(value(name))...)
		} else {
			expanded = append(expanded, os.Expand(word, value))
		}
	}
	return expanded, known && !strings.Contains(strings.Join(expanded, ""), "%")
}

// checkEnvironment finds the words of Environment= that assign nothing, which systemd skips.
func checkEnvironment(s Setting) string {
	for _, word := range Unquoted(s.Value) {
		if name, _, assigns := strings.Cut(word, "="); !assigns || strings.HasPrefix(name, "-") {
			return fmt.Sprintf(`systemd skips %.40q in Environment=; put an assignment that has spaces in quotes, as in Environment="A=b c"`, word)
		}
	}
	return ""
}
