package unitset

import (
	"path"
	"slices"
	"strings"
)

// IsName reports whether a name has the suffix of a kind of unit that a file can define.
func IsName(name string) bool {
	return slices.Contains([]string{".service", ".socket", ".timer", ".path", ".mount", ".automount", ".swap", ".target", ".slice"}, path.Ext(name))
}

// splitName returns "a", "b" and ".service" for a@b.service.
func splitName(name string) (prefix, instance, kind string) {
	kind = path.Ext(name)
	prefix, instance, _ = strings.Cut(strings.TrimSuffix(name, kind), "@")
	return prefix, instance, kind
}

func isTemplate(name string) bool { return strings.HasSuffix(name, "@"+path.Ext(name)) }

// templateOf returns the template of an instance, and any other name as it is.
func templateOf(name string) string {
	if prefix, instance, kind := splitName(name); instance != "" {
		return prefix + "@" + kind
	}
	return name
}

// instantiate returns an instance of a template, and any other name as it is.
func instantiate(name, instance string) string {
	if prefix, _, kind := splitName(name); isTemplate(name) {
		return prefix + "@" + instance + kind
	}
	return name
}

// Pattern returns systemctl's pattern for the instances of a template, and any other name as it is.
func Pattern(name string) string { return instantiate(name, "*") }

// expand replaces the specifiers that come from a unit's name.
func expand(text, name string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	return strings.NewReplacer(nameSpecifiers(name)...).Replace(text)
}

// nameSpecifiers returns each specifier that comes from a unit's name, followed by its value.
func nameSpecifiers(name string) []string {
	prefix, instance, kind := splitName(name)
	last := prefix[strings.LastIndexByte(prefix, '-')+1:]
	return []string{"%%", "%", "%n", name, "%N", strings.TrimSuffix(name, kind), "%p", prefix, "%i", instance, "%j", last}
}

// sharedNames returns the names whose drop-ins a unit shares with others: a-.service and service for a-b.service.
func sharedNames(name string) (names []string) {
	prefix, _, kind := splitName(name)
	for i := len(prefix) - 1; i > 0; i-- {
		if prefix[i] == '-' {
			names = append(names, prefix[:i+1]+kind)
		}
	}
	return append(names, kind[1:])
}

// A group is a set of names of units.
type group map[string]bool

// closure returns some names and all that next leads to from them.
func closure(from []string, next func(name string) []string) group {
	found := group{}
	var visit func(names []string)
	visit = func(names []string) {
		for _, name := range names {
			if !found[name] {
				found[name] = true
				visit(next(name))
			}
		}
	}
	visit(from)
	return found
}
