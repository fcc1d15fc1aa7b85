package codec

import (
	"slices"
	"strings"
)

// Releases 0.7.0 and 0.8.0 have added three overrides wherever they stored "arriving". The exact consent is beside them,
// and only that counts.

// Consent is the format of project.Consent in an assignment.
var Consent = Format{store: func(*object) {}, load: loadConsent}

func loadConsent(consent *object) {
	if consent.has("exact") {
		consent.members = consent.get[object]("exact").members
	}
}

// exactOptions takes the options of a manifest for one service and one revision.
func exactOptions(options []string) []string {
	var exact []string
	for _, option := range options {
		if rest, isExact := strings.CutPrefix(option, "exact="); isExact {
			exact = append(exact, rest)
		}
	}
	if slices.Contains(exact, "arriving") {
		return exact
	}
	return options
}
