// Package gate decides whether a new version is kept. Before the reboot the updater records
// a Baseline of what works; after it, the gate waits until all of that works again. The boot
// units call it through updatectl and nodectl.
//
// A Node holds the probes and paths, so that tests can replace them. What the probes find
// becomes a survey, and Baseline.judge decides on that without I/O. See docs/adr/0020-health-gate.md.
package gate

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/baseline"
)

// Dir is the updater's directory on STATE.
const Dir = "/var/lib/corebox/update"

// A Baseline is what worked under the old version, and later the verdict on the new one.
type Baseline struct {
	Works map[string]bool `json:"works"`
	// Origins says for some entries of Works what made them run. A baseline may lack it.
	Origins map[string]origin `json:"origins,omitempty"`
	// BootTime is how long the old version took to reach multi-user.target.
	BootTime time.Duration `json:"bootTime,omitempty"`
	// StartPeriod is the longest that a container's health check allows for its start.
	StartPeriod time.Duration `json:"startPeriod,omitempty"`
	// Final says that the reboot followed at once. Otherwise the baseline is recorded again at
	// shutdown, because the operator may have changed the node since.
	Final bool `json:"final,omitempty"`
	// Drained says that the pre-reboot hooks have run, and may have stopped workloads.
	Drained bool `json:"drained,omitempty"`

	Verdict string `json:"verdict,omitempty"` // why the new version was given up
	// Outage says that the Verdict is no evidence against the version: what it lacked is
	// outside the node.
	Outage bool `json:"outage,omitempty"`
}

// Restore adds the workloads that worked before the node was drained and that start again by
// themselves. A capture leaves out those that do not.
func (b Baseline) Restore(undrained Baseline) {
	for name := range b.Works {
		if isWorkload(name) && undrained.Works[name] {
			b.Works[name] = true
		}
	}
}

// dropStale forgets the workloads of a baseline that a reset kept from being brought up to
// date: the operator may have removed them since.
func (b Baseline) dropStale() {
	if !b.Final {
		maps.DeleteFunc(b.Works, func(name string, _ bool) bool { return isWorkload(name) })
	}
}

// about returns what the baseline says of one thing. What it does not know has to work only if it is required.
func (b Baseline) about(name string, required bool) baseline.Baseline[string] {
	before := baseline.Baseline[string]{Others: baseline.Of(required)}
	if worked, known := b.Works[name]; known {
		before.States = map[string]baseline.State{name: baseline.Of(worked)}
	}
	return before
}

// requires is for a thing that has to work unless it failed before.
func (b Baseline) requires(name string) bool { return b.about(name, true).Expects(name) }

// worked lists the names with a prefix that worked, without the prefix.
func (b Baseline) worked(prefix string) []string {
	var names []string
	for name, works := range b.Works {
		rest, matches := strings.CutPrefix(name, prefix)
		if matches && works {
			names = append(names, rest)
		}
	}
	return names
}

// corebox-trial.service is conditional on this file.
func baselineFile(dir, version string) string { return filepath.Join(dir, "trial-"+version) }

// Save stores the baseline for the trial of a version.
func (b Baseline) Save(dir, version string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return jsonfile.Write(baselineFile(dir, version), b, 0o600)
}

// Load returns the baseline for the trial of a version, which is empty if none was recorded.
func Load(dir, version string) (Baseline, error) {
	return jsonfile.ReadOptional[Baseline](baselineFile(dir, version))
}

// Forget removes the baseline of a trial that is over.
func Forget(dir, version string) error { return os.RemoveAll(baselineFile(dir, version)) }

// Condemn records why a version failed, for the version that runs after it.
func Condemn(dir, version, reason string) error {
	return verdict{Reason: reason}.record(dir, version)
}

func (v verdict) record(dir, version string) error {
	b, err := Load(dir, version)
	if err != nil {
		return err
	}
	b.Verdict, b.Outage = v.Reason, v.Outage
	return b.Save(dir, version)
}
