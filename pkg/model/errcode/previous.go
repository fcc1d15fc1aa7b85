package errcode

import "strings"

// Release 0.9.0 sends no codes. Its texts no longer change, so they are translated here, once, as they arrive.
// This release sends a code with every error, and so its own texts never get here.

// previousPhrases is in order: the first phrase that a text contains gives its code.
var previousPhrases = []struct {
	phrase string
	code   Code
}{
	{" was revoked", Revoked},
}

func ofPreviousRelease(text string) Code {
	for _, p := range previousPhrases {
		if strings.Contains(text, p.phrase) {
			return p.code
		}
	}
	return Other
}
