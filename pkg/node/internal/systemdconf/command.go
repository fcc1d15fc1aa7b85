package systemdconf

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// IsCommand reports whether a setting of a unit is a command line.
func IsCommand(s Setting) bool {
	return strings.HasPrefix(s.Key, "Exec") && !strings.Contains(s.Key, "Path")
}

// words splits a command line as systemd does, but leaves the quotes and backslashes in each word.
func words(line string) (list []string, balanced bool) {
	var quote byte
	start := 0
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '"' || c == '\'':
			quote = c
		case c == ' ' || c == '\t':
			if i > start {
				list = append(list, line[start:i])
			}
			start = i + 1
		}
	}
	if start < len(line) {
		list = append(list, line[start:])
	}
	return list, quote == 0
}

// Command returns the program and the arguments of a command line, without the quotes around
// them, and the characters such as "-" and "+" that precede the program.
func Command(line string) (prefix, program string, args []string) {
	list, _ := words(line)
	if len(list) == 0 {
		return "", "", nil
	}
	for i := range list {
		list[i] = strings.Trim(list[i], `"'`)
	}
	program = strings.TrimLeft(list[0], "@-:+!")
	return strings.TrimSuffix(list[0], program), program, list[1:]
}

func checkCommand(s Setting) string {
	list, balanced := words(s.Value)
	if !balanced {
		return fmt.Sprintf("%s= will not run: a quote is not closed", s.Key)
	}
	_, program, _ := Command(s.Value)
	isRelative := strings.Contains(program, "/") && !path.IsAbs(program) && program[0] != '%'
	if isRelative || strings.HasPrefix(program, "$") {
		return fmt.Sprintf("%s= will not run: expected the absolute path of a program, found %.60s", s.Key, program)
	}
	for _, word := range list {
		if isAmong(word, "| || && & > >> 2>&1 >/dev/null 2>/dev/null") {
			return fmt.Sprintf("%s= has no shell, so %s is passed as an argument; use /bin/sh -c '...'", s.Key, word)
		}
	}
	return ""
}

// OptionValues returns what the arguments of a command give to some options.
func OptionValues(args []string, options ...string) (values []string) {
	for i, arg := range args {
		option, value, isJoined := strings.Cut(arg, "=")
		switch {
		case !slices.Contains(options, option):
		case isJoined:
			values = append(values, value)
		case i+1 < len(args):
			values = append(values, args[i+1])
		}
	}
	return values
}
