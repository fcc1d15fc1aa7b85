package project

import (
	"slices"
	"strings"
)

// HiddenOf returns the hidden values of some services. It leaves out those that are whole words in the name of the group,
// or of a service, its data, its image or its site, as POSTGRES_USER and TAG often are: the gap would give them away.
func HiddenOf(group string, services ...Service) (hidden []string) {
	names := []string{group}
	for _, s := range services {
		hidden = append(hidden, s.Hidden...)
		names = slices.Concat(names, []string{s.Name}, s.Data)
		for _, image := range s.Images {
			names = append(names, image.Name)
		}
		for _, route := range s.Routes() {
			names = append(names, route.Host)
		}
	}
	return slices.DeleteFunc(hidden, func(value string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return hasWords(name, value) })
	})
}

func hasWords(name, value string) bool {
	words := func(text string) string {
		return " " + strings.Join(strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" -_./:@", r) }), " ") + " "
	}
	return strings.Contains(name, value) && strings.Contains(words(name), words(value))
}
