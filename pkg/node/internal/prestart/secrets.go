package prestart

import (
	"slices"
	"strings"
	"unicode"
)

// Uses reports whether the text of a unit waits for a secret, or names its file.
func Uses(name, text, secret string) bool {
	stem := strings.TrimSuffix(name, ".service")
	prefix, instance, _ := strings.Cut(stem, "@")
	specifiers := strings.NewReplacer("%N", stem, "%p", prefix, "%i", instance, "%t", "/run")
	endsWord := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"'=:;,<>|&()`, r) }
	for key, values := range parse(text) {
		if key == "Description" || key == "Documentation" {
			continue
		}
		words := strings.FieldsFunc(specifiers.Replace(strings.Join(values, " ")), endsWord)
		if slices.Contains(words, "corebox-secret@"+secret+".service") || slices.Contains(words, "/run/corebox/secrets/"+secret) {
			return true
		}
	}
	return false
}
