package gate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/baseline"
)

const (
	// settle is how long a workload has to stay up under the new version.
	settle = 10 * time.Second
	// steady is how long a restarted workload has to have been up to enter a baseline.
	steady = time.Minute
)

// The names in a survey. They are stored in baselines and pass between versions in both
// directions. A gate ignores the names that it does not know, so a new rule needs a new prefix.
const (
	// Repository is the entry of a baseline that says the updater could fetch metadata.
	Repository = "update repository"

	storeName  = "kvd"
	engineName = "boxd"

	unitPrefix      = "unit "              // a core unit or a running service: has to be active
	bootPrefix      = "boot unit "         // the operator's other units: active, or finished
	systemPrefix    = "system unit "       // the image's other units: must not fail
	containerPrefix = "container "         // started by its restart policy
	managedPrefix   = "managed container " // started by a unit
	groupPrefix     = "group container "   // started by its Compose group
	servicePrefix   = "service "           // registered with noded
	sitePrefix      = "site "              // served by a container of this node: has to answer
	extensionPrefix = "extension "         // a signed one: has to be merged
	checkPrefix     = "check "             // a file in health.d
)

// A result is the state of one thing that a node depends on.
type result struct {
	problem  string // "" if it works
	output   string // of a failed check; only for the journal
	required bool   // also when the baseline does not know it
	exempt   bool   // it is not meant to run
	absent   bool   // it has not failed, but is missing or was not started
	young    bool   // it has only just started, and may yet crash
	flapping bool   // it was restarted a moment ago
	outage   bool   // the problem may well be outside this node

	origin *origin // only in a capture
}

// A survey holds results by name.
type survey map[string]result

func problem(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// isWorkload says whether a name stands for something that the operator put on the node.
func isWorkload(name string) bool {
	unit, isUnit := strings.CutPrefix(name, unitPrefix)
	if isUnit {
		return !isCore(unit)
	}
	return hasPrefix(name, bootPrefix, containerPrefix, managedPrefix, groupPrefix, servicePrefix, sitePrefix)
}

func hasPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

func (s survey) works() map[string]bool {
	works := map[string]bool{}
	for name, r := range s {
		if !r.exempt {
			works[name] = r.problem == "" && !r.flapping
		}
	}
	return works
}

func (s survey) active(unit string) bool {
	r, surveyed := s[unitPrefix+unit]
	return surveyed && r.problem == ""
}

// A verdict says what keeps a version from passing. It is zero if nothing does.
type verdict struct {
	Reason   string `json:"reason"`
	Outage   bool   `json:"outage,omitempty"` // an outage elsewhere can explain all of it
	settling bool   // nothing has failed, but something has only just started
	output   string // of the failed checks. Every role reads the Reason, so this is only for the journal
}

func (v verdict) passed() bool { return v.Reason == "" }

// judge compares a survey with the baseline.
func (b Baseline) judge(now survey) verdict {
	var reasons []string
	hasFailure, output := false, ""
	excused, cutOff := true, b.cutOff(now)
	for _, name := range slices.Sorted(maps.Keys(now)) {
		reason := b.regression(name, now[name])
		if reason == "" {
			continue
		}
		reasons = append(reasons, name+": "+reason)
		if now[name].output != "" {
			output += "\nthe output of " + name + ": " + now[name].output
		}
		hasFailure = hasFailure || now[name].problem != ""
		needsNetwork := cutOff && mayNeedNetwork(name)
		explained := needsNetwork || now.excuses(name)
		excused = excused && explained
	}
	return verdict{Reason: strings.Join(reasons, "; "), Outage: excused && len(reasons) > 0, settling: !hasFailure && len(reasons) > 0, output: output}
}

// regression says what is wrong with something that worked before, or is new and required.
func (b Baseline) regression(name string, r result) string {
	problem := r.problem
	if problem == "" && r.young && b.Works[name] {
		problem = fmt.Sprintf("has not stayed up for %v", settle)
	}
	now := baseline.Of(problem == "")
	if r.exempt {
		now = baseline.Removed
	}
	if !b.about(name, r.required).IsWorse(name, now) {
		return ""
	}
	return problem
}

// excuses says whether an outage can explain a regression. Without a quorum, anything of the
// operator's may be waiting for the store, and hold up the boot with it.
func (s survey) excuses(name string) bool {
	mayNeedStore := isWorkload(name) || strings.HasPrefix(name, checkPrefix) || name == unitPrefix+multiUser
	waitsForQuorum := s[storeName].outage && mayNeedStore
	return s[name].outage || waitsForQuorum
}

// cutOff says whether an outage has taken an address or a route that the node had.
func (b Baseline) cutOff(now survey) bool {
	for name, r := range now {
		if isNetwork(name) && r.outage && b.Works[name] {
			return true
		}
	}
	return false
}

// mayNeedNetwork is false for what is known to work without one. The network's own entries say
// for themselves whether they are an outage.
func mayNeedNetwork(name string) bool {
	unit := strings.TrimPrefix(name, unitPrefix)
	independent := []string{"systemd-journald.service", "systemd-networkd.service", "sshd.service", "boxd.service", "updated.service", engineName}
	return !isNetwork(name) && !slices.Contains(independent, unit)
}
