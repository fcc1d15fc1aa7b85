package errcode

import (
	"regexp"
	"strings"
)

// Release 0.9.0 sends no codes. Its texts no longer change, so they are translated here, once, as they arrive.
// This release sends a code with every error, and so its own texts never get here.

// previousPhrases is in order: the first phrase that a text contains gives its code.
var previousPhrases = []struct {
	phrase string
	code   Code
}{
	{"the data of the snapshot does not work: ", BadSnapshot},
	{"'appctl backups DESTINATION' repairs it", NeedsRepair},
	{"the repository is damaged; ", Damaged},
	{"the cluster cannot tell whether its tag has moved", NoLookup},
	{"the data has shrunk", Shrunk},
	{"cannot apply the delta", BadDelta},
	{"holds 0 signed payloads", BadDelta},
	{"updated is not running", NoUpdater},
	{"is halted", Halted},
	{"was given up", Halted},
	{"outside the reboot window", AwaitsWindow},
	{" starts at the next reboot", AwaitsReboot},
	{"--without-disk", NoDisk},
	{"cannot get the image", NoImage},
	{"out of memory", OutOfMemory},
	{"keeps restarting", Crashed},
	{"has exited", Crashed},
	{"has failed (exit code", Crashed},
	{"is unhealthy", Unhealthy},
	{"received message larger than max", TooLarge},
	{" was revoked", Revoked},
}

func ofPreviousRelease(text string) Cause {
	cause := Cause{Code: Other}
	if name := regexp.MustCompile(`service ([\w.-]+)`).FindStringSubmatch(text); name != nil {
		cause.Service = name[1]
	}
	for _, p := range previousPhrases {
		if strings.Contains(text, p.phrase) {
			cause.Code = p.code
			break
		}
	}
	return cause
}
