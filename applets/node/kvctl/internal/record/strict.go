package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// parse decodes one well-formed JSON value. It refuses what encoding/json would silently turn
// into something else: missing, null and repeated fields, and text that is not Unicode.
func parse(raw []byte) (l line, err error) {
	if !utf8.Valid(raw) || hasLoneSurrogate(raw) {
		return l, errors.New(`it is not valid UTF-8: convert the file, or encode key and value and add "base64":true`)
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&l); err != nil {
		return l, err
	}
	fields := json.NewDecoder(bytes.NewReader(raw))
	if _, err := fields.Token(); err != nil {
		return l, err
	}
	var seen []string
	hasValue := false
	for fields.More() {
		token, errName := fields.Token()
		value, errValue := fields.Token()
		if err := errors.Join(errName, errValue); err != nil {
			return l, err
		}
		name, _ := token.(string)
		if slices.ContainsFunc(seen, func(other string) bool { return strings.EqualFold(name, other) }) {
			return l, fmt.Errorf("it has %q twice", name)
		}
		seen = append(seen, name)
		hasValue = hasValue || strings.EqualFold(name, "value") && value != nil
	}
	if !hasValue {
		return l, errors.New(`it has no value; an empty one is "value":""`)
	}
	return l, nil
}

// hasLoneSurrogate looks for a \u escape that is half of a UTF-16 pair.
func hasLoneSurrogate(raw []byte) bool {
	escape := func(at int) rune {
		if !bytes.HasPrefix(raw[at:], []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(raw[at+2:at+6]), 16, 16) // raw is well-formed
		return rune(n)
	}
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		if r := escape(i); utf16.IsSurrogate(r) {
			if i += 6; utf16.DecodeRune(r, escape(i)) == utf8.RuneError {
				return true
			}
		}
		i++
	}
	return false
}
