package bus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"
)

const maxRule = 1024

// A rule selects broadcast signals; see "Match Rules" in the specification. It is sorted.
type rule []condition

type condition struct {
	key   string // for an argument, without its number: arg, argpath or argnamespace
	index int
	value string
}

func parseRule(text string) (rule, error) {
	if len(text) > maxRule {
		return nil, fmt.Errorf("a match rule may have %d bytes", maxRule)
	}
	var r rule
	for strings.TrimSpace(text) != "" {
		key, rest, ok := strings.Cut(text, "=")
		c, known := parseKey(strings.TrimSpace(key))
		if !ok || !known {
			return nil, fmt.Errorf("unsupported key %q in a match rule", key)
		}
		c.value, text, ok = cutValue(rest)
		if !ok {
			return nil, errors.New("unbalanced quotes in a match rule")
		}
		r = append(r, c)
	}
	slices.SortFunc(r, func(a, b condition) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.index, b.index)) })
	return r, nil
}

func parseKey(key string) (condition, bool) {
	rest, ok := strings.CutPrefix(key, "arg")
	if !ok {
		return condition{key: key}, slices.Contains([]string{"type", "sender", "interface", "member", "path", "path_namespace", "destination"}, key)
	}
	kind := strings.TrimLeft(rest, "0123456789")
	index, err := strconv.Atoi(strings.TrimSuffix(rest, kind))
	isNamespace := kind == "namespace" && index == 0
	knownKind := kind == "" || kind == "path" || isNamespace
	return condition{key: "arg" + kind, index: index}, err == nil && index < 64 && knownKind
}

// cutValue reads up to the first comma outside quotes, where \' is an apostrophe.
func cutValue(text string) (value, rest string, ok bool) {
	var out strings.Builder
	quoted := false
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\'':
			quoted = !quoted
		case !quoted && text[i] == ',':
			return out.String(), text[i+1:], true
		case !quoted && strings.HasPrefix(text[i:], `\'`):
			i++
			fallthrough
		default:
			out.WriteByte(text[i])
		}
	}
	return out.String(), "", !quoted
}

// matches reports whether a signal meets all conditions. resolve gives a name's owner.
func (r rule) matches(m *message, resolve func(name string) string) bool {
	return !slices.ContainsFunc(r, func(c condition) bool { return !c.holds(m, resolve) })
}

func (c condition) holds(m *message, resolve func(name string) string) bool {
	switch c.key {
	case "type":
		return c.value == "signal"
	case "sender":
		return resolve(c.value) == m.field(dbus.FieldSender)
	case "interface":
		return c.value == m.field(dbus.FieldInterface)
	case "member":
		return c.value == m.field(dbus.FieldMember)
	case "path":
		return c.value == m.field(dbus.FieldPath)
	case "path_namespace":
		return c.value == "/" || strings.HasPrefix(m.field(dbus.FieldPath)+"/", c.value+"/")
	case "destination":
		return false // a broadcast has none
	}
	if c.index >= len(m.Body) {
		return false
	}
	arg, ok := m.Body[c.index].(string)
	switch c.key {
	case "argnamespace":
		return ok && strings.HasPrefix(arg+".", c.value+".")
	case "argpath":
		if path, isPath := m.Body[c.index].(dbus.ObjectPath); isPath {
			arg, ok = string(path), true
		}
		below := func(dir, path string) bool { return strings.HasSuffix(dir, "/") && strings.HasPrefix(path, dir) }
		related := arg == c.value || below(arg, c.value) || below(c.value, arg)
		return ok && related
	}
	return ok && arg == c.value
}
