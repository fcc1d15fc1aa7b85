//go:build !client

package provision

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// This file ends a trial whose unit keeps crashing, and keeps what a failed unit or health check has printed.

const (
	// maxRestarts is how often systemd may start a unit again in one trial.
	maxRestarts = 4
	// outputDir has a LastOutput for each group. It is not in the reason of a failure, which everybody can read.
	outputDir      = "/run/corebox/last-output"
	maxOutputLines = 10
)

// A unitError is a problem of one unit.
type unitError struct {
	unit string
	error
}

// restartCounts has the NRestarts from which each unit's restarts count.
type restartCounts map[string]int

// crashLoop takes one look at the units of a trial, and returns an error if one has restarted too often. Restarts do not count
// while another unit is in its first start, because the crashing unit may need that one.
func (from restartCounts) crashLoop(units []unit) error {
	for _, u := range units {
		if first, isKnown := from[u.name]; !isKnown || u.restarts < first { // a start by hand resets the count
			from[u.name] = u.restarts
		}
	}
	for _, u := range units {
		awaitsOther := slices.ContainsFunc(units, func(other unit) bool {
			return other.name != u.name && other.state == "activating" && other.restarts == 0 && !other.isBetweenStarts()
		})
		if awaitsOther {
			from[u.name] = u.restarts
		}
		if u.restarts-from[u.name] > maxRestarts {
			return unitError{u.name, fmt.Errorf("%s keeps restarting (%d times); see 'journalctl -u %[1]s'", u.name, u.restarts-from[u.name])}
		}
	}
	return nil
}

func (u unit) isBetweenStarts() bool { return strings.HasPrefix(u.sub, "auto-restart") }

// LastOutput is what a unit or a health check has printed in the failed trial of a group's document.
type LastOutput struct {
	Digest string `json:"digest"`
	Unit   string `json:"unit"`
	Text   string `json:"text"`
}

// ReadLastOutput returns that of a group's last trial on the node with this root, if a unit or a health check has failed it.
func ReadLastOutput(root, group string) (o LastOutput, exists bool) {
	err := jsonfile.Read(filepath.Join(root, outputDir, group), &o)
	return o, err == nil
}

// keepLastOutput comes BEFORE the revert, after which the unit's last lines are those of the earlier config.
func (n *Node) keepLastOutput(t Trial, began time.Time, outcome error, hasProjects bool) {
	o, err := n.outputOf(outcome, began, hasProjects)
	for _, d := range t.Documents {
		o.Digest = d.Digest
		err = errors.Join(err, saveOutput(filepath.Join(n.path(outputDir), d.Group), o))
	}
	if err != nil {
		n.logf("warning: cannot keep the last output of a unit or a health check: %v", err)
	}
}

// outputOf returns the zero value if there is nothing to keep. A Compose project keeps the output of its own units.
func (n *Node) outputOf(outcome error, since time.Time, hasProjects bool) (LastOutput, error) {
	if failure, isOfCheck := errors.AsType[checkError](outcome); isOfCheck && failure.Output != "" {
		return LastOutput{Unit: failure.Check.Name, Text: lastRun(failure.Output)}, nil
	}
	failure, isOfUnit := errors.AsType[unitError](outcome)
	if !isOfUnit || hasProjects {
		return LastOutput{}, nil
	}
	// With --unit, systemd's own lines about each restart would push out those of the program.
	journal, err := n.Output("journalctl", "--quiet", "--no-pager", "--output=cat", "--lines=100", fmt.Sprintf("--since=@%d", since.Unix()), "_SYSTEMD_UNIT="+failure.unit)
	if err != nil {
		return LastOutput{}, err
	}
	return LastOutput{Unit: failure.unit, Text: lastRun(journal)}, nil
}

func saveOutput(file string, o LastOutput) error {
	if o.Unit == "" {
		return os.RemoveAll(file)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return jsonfile.Write(file, o, 0o600)
}

// lastRun shortens the output of a program that has printed the same in each of its runs. If one run has many lines, it
// keeps the first and the last: a usage text follows its error, and a log ends with it.
func lastRun(journal string) string {
	var lines []string
	for line := range strings.Lines(journal) {
		line = fmt.Sprintf("%.500s", strings.TrimRight(line, " \t\r\n"))
		isContainerID := len(line) == 64 && strings.Trim(line, "0123456789abcdef") == "" // a Quadlet prints one at each start
		if line != "" && !isContainerID && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if len(lines) > maxOutputLines {
		const head = 3
		lines = slices.Concat(lines[:head], []string{"..."}, lines[len(lines)-(maxOutputLines-head-1):])
	}
	return strings.Join(lines, "\n")
}
