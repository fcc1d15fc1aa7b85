package project

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// HiddenOf returns the hidden values of some services, without ordinary settings, and without the names of the group and of what the services have.
func HiddenOf(group string, services ...Service) (hidden []string) {
	names := []string{group}
	for _, s := range services {
		hidden = append(hidden, s.Hidden...)
		names = append(names, s.names()...)
	}
	return WithoutNames(withoutOrdinary(hidden, services), names)
}

// names returns what messages call a service, its container, data, images, sites and ports, and the node's paths that it mounts.
func (s Service) names() []string {
	names := slices.Concat([]string{s.Name}, s.Data, s.Claims)
	for _, image := range s.Images {
		names = append(names, image.Name)
	}
	for _, route := range s.Routes {
		names = append(names, fmt.Sprintf("https://%s:%d", route.Name(), route.Port))
	}
	for _, port := range s.Ports() {
		names = append(names, fmt.Sprint(port.Target))
	}
	for _, m := range s.VolumeEntries() {
		if path.IsAbs(m.Source) {
			names = append(names, m.Source)
		}
	}
	return names
}

// WithoutNames deletes the values that are whole words in a name, as POSTGRES_USER and TAG often are: the gap would give them away.
func WithoutNames(hidden, names []string) []string {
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
