package entrance

import (
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// This file keeps the last sentence of a failed upgrade for which no deploy was waiting any more, as after a power cut.

const (
	outcomeFile = "outcome"
	// outcomeLasts is how long the node warns of it.
	outcomeLasts = 24 * time.Hour
)

// SetLateOutcome takes a sentence without secrets that names what has not gone back.
func SetLateOutcome(l projectdir.Local, sentence string) error {
	return atomicfile.Write(l.Path(outcomeFile), []byte(sentence), 0o600)
}

// LateOutcome returns the sentence of the last day, or "".
func LateOutcome(l projectdir.Local, now time.Time) string {
	info, err := os.Stat(l.Path(outcomeFile))
	if err != nil || now.Sub(info.ModTime()).Abs() >= outcomeLasts {
		return ""
	}
	sentence, _ := os.ReadFile(l.Path(outcomeFile)) // the application may have been removed
	return string(sentence)
}
