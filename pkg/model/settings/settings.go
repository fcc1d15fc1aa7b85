// Package settings parses the KEY=VALUE files that configure service discovery. It expands
// nothing: a value is the rest of its line.
package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxSize is the limit of a file, in bytes.
const MaxSize = 64 << 10

// Keys maps each valid key to the function that takes its value.
type Keys map[string]func(value string) error

// Text returns a function for Keys that stores the value as it is.
func Text(to *string) func(string) error {
	return func(value string) error {
		*to = value
		return nil
	}
}

// Parse calls keys for each line of text. It skips blank lines and comments, and rejects
// unknown, repeated and empty settings.
func Parse(text string, keys Keys) error {
	if len(text) > MaxSize {
		return fmt.Errorf("the file is larger than %d KiB", MaxSize>>10)
	}
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return errors.New("the file is not UTF-8 text")
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, "\ufeff"))
	seen := map[string]bool{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		key, value, found := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), unquote(strings.TrimSpace(value))
		var err error
		switch set := keys[key]; {
		case !found:
			err = fmt.Errorf("%q is not KEY=VALUE", line)
		case set == nil:
			err = fmt.Errorf("unknown setting %q; valid are %s", key, strings.Join(slices.Sorted(maps.Keys(keys)), ", "))
		case seen[key]:
			err = fmt.Errorf("%s is set twice", key)
		case value == "":
			err = fmt.Errorf("%s has no value", key)
		case strings.ContainsFunc(value, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }):
			err = fmt.Errorf("%s contains a control character", key)
		default:
			err = set(value)
			if err != nil {
				err = fmt.Errorf("%s: %w", key, err)
			}
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
		seen[key] = true
	}
	return nil
}

// unquote removes one pair of quotes that encloses the whole value.
func unquote(value string) string {
	opens := strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'")
	if opens && len(value) >= 2 && strings.IndexByte(value[1:], value[0]) == len(value)-2 {
		return value[1 : len(value)-1]
	}
	return value
}
