package agent

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// These limits are those of docs/prometheus/update-alerts.yml.
const (
	day           = 24 * time.Hour
	maxReleaseAge = 60 * day
	maxPending    = 8 * day
	maxStall      = 6 * time.Hour
	maxLockAge    = 2 * time.Hour
)

// maxSilence is how long a node without a repository waits for its workstation. It is a day short of two weeks.
const maxSilence = 13 * day

// wentBackTo begins the reason for a version that is rejected although it has not failed.
const wentBackTo = "an operator went back to "

// A lag has the facts that show whether a node is falling behind.
type lag struct {
	status control.Status
	gauges
	checkErr  error
	installed time.Time // of the running version; zero if that is unknown
	source    time.Time // the day of the running version's source; zero if that is unknown
	confirmed time.Time // when 'nodectl upgrade' last found the node up to date; zero if it never has
	awaitsJob bool      // the node has no repository, and its updates are not turned off
	kept      string    // the last version that has passed the health gate
	failed    []string  // newer ones that have not
}

// findings returns control.Status.Findings. They leave the node, so they lack the reasons that may
// quote a hook, a health check or a setting.
func (l lag) findings(now time.Time) (all []finding.Finding) {
	olderThan := func(limit time.Duration, t time.Time) bool { return !t.IsZero() && now.Sub(t) > limit }
	warn := func(topic, cause string, remedy finding.Remedy) {
		all = append(all, finding.Finding{Kind: finding.Kind(topic), Severity: finding.Warning, Cause: cause, Remedy: remedy})
	}
	see := finding.See(finding.Command{Program: "updatectl", Verb: "status"})
	see.Next = finding.OnNode("updatectl", "status")

	if l.checkErr != nil {
		all = append(all, finding.Finding{
			Kind: "update check", Severity: finding.Warning, Cause: fmt.Sprintf("%.270s", redact.URLs(printable(l.checkErr.Error()))), Remedy: see,
			MayPass: !isExpiry(l.checkErr),
		})
	} else if l.status.Error != "" {
		warn("updater", "it has an error", see)
	}
	for _, version := range l.failed {
		warn("update to "+version, "that version has failed, and the node fell back to "+l.kept, see)
	}

	hasStalled := slices.ContainsFunc([]plan.Cause{plan.ForLock, plan.ForPermit, plan.ForHook, plan.ForRetry, plan.ForBoot}, func(cause plan.Cause) bool {
		return l.waits.total(cause, now) > maxStall
	})
	switch {
	case olderThan(maxLockAge, l.lock.Since):
		warn("update reboot", printable(l.lock.Name)+" has held the reboot lock for over 2 hours", see)
	case olderThan(maxPending, l.waits.started):
		warn("update reboot", "an update has waited for over 8 days", see)
	case hasStalled:
		warn("update reboot", "an update has been held up for over 6 hours", see)
	}

	running := l.status.Running.Version
	if olderThan(maxReleaseAge, l.released) || olderThan(maxReleaseAge, l.installed) {
		remedy := see
		if l.status.State == control.Unconfigured {
			remedy = finding.Advise("install a newer one on your workstation, and run %s", finding.Nodectl("upgrade"))
		}
		warn("old release", running+" is over 60 days old", remedy)
	} else if olderThan(maxReleaseAge, l.source) {
		remedy := finding.Suggest("its publisher has to take corebox's own fixes")
		remedy.Next = see.Next
		if l.status.Manual {
			remedy = finding.Advise("take corebox's own fixes with %s", finding.Command{Program: "make", Verb: "upgrade", Args: []string{"PULL=yes"}})
		}
		warn("old release", fmt.Sprintf("%s is built from source of %s, which is over 60 days old", running, l.source.Format(time.DateOnly)), remedy)
	}

	last := slices.MaxFunc([]time.Time{l.installed, l.confirmed}, time.Time.Compare)
	if l.awaitsJob && olderThan(maxSilence, last) {
		remedy := finding.Advise("check the daily job that runs 'make upgrade' or %s; %s sets one up", finding.Nodectl("upgrade"), finding.Nodectl("upgrade-timer"))
		warn("upgrade job", "no workstation has upgraded this node or found it up to date since "+last.Format(time.DateOnly), remedy)
	}
	return all
}

// isExpiry tells the expiry of a channel's metadata or certificate from an outage, which may pass by itself.
func isExpiry(err error) bool {
	invalid, isOfCertificate := errors.AsType[x509.CertificateInvalidError](err)
	return errors.Is(err, tufclient.ErrExpired) || isOfCertificate && invalid.Reason == x509.Expired
}

// byTopic returns control.Status.Problems.
func byTopic(findings []finding.Finding) map[string]string {
	texts := map[string]string{}
	for _, f := range findings {
		texts[f.Topic()] = f.Error()
	}
	return texts
}

// failures returns lag.kept and lag.failed. A failure ends only when a version at least as new has PASSED the health gate.
func (a *agent) failures() (kept string, failed []string) {
	kept = a.slots.Running.Version
	if a.record.Update != nil {
		kept = a.record.Update.From
	}
	reasons := map[string]string{}
	maps.Copy(reasons, a.record.Rejected)
	maps.Copy(reasons, a.rejected())
	for version, reason := range reasons {
		if esp.CompareVersions(version, kept) > 0 && !strings.HasPrefix(reason, wentBackTo) && !a.wasSuperseded(version) {
			failed = append(failed, version)
		}
	}
	slices.Sort(failed) // the findings must not change their order
	return kept, failed
}

// wasSuperseded reports whether a newer version has passed since this one last failed.
func (a *agent) wasSuperseded(version string) bool {
	for _, event := range slices.Backward(a.record.History) {
		switch {
		case event.Kind == "failed" && event.Version == version:
			return false
		case event.Kind == "completed" && esp.CompareVersions(event.Version, version) > 0:
			return true
		}
	}
	return false
}

// installed returns when the node FIRST got a version, so going back to it does not make it new.
// An image is reproducible, so it does not say when it was built.
func (a *agent) installed(version string) time.Time {
	var at time.Time
	if info, err := os.Stat(filepath.Join(a.Root, "var/lib/corebox/machine-id")); err == nil {
		at = info.ModTime() // the first boot
	}
	if len(a.record.History) >= maxHistory { // it has lost the earlier events
		at = a.record.History[0].Time
	}
	for _, event := range a.record.History {
		order := esp.CompareVersions(event.Version, version)
		if event.Kind != "completed" || order < 0 {
			continue
		}
		if order == 0 {
			at = event.Time
		}
		break
	}
	const firstRelease = 2026
	if at.Year() < firstRelease || a.onTrial() { // the clock was not set yet, or the history lacks this version
		return time.Time{}
	}
	return at
}

// sourceDate returns the day of the source that the running image was built from, or the zero value.
func (a *agent) sourceDate() time.Time {
	text, _ := os.ReadFile(filepath.Join(a.Root, "usr/lib/corebox/source-date")) // not every image has one
	date, _ := time.Parse(time.DateOnly, strings.TrimSpace(string(text)))
	return date
}

// confirmed returns lag.confirmed.
func (a *agent) confirmed() time.Time {
	info, err := os.Stat(filepath.Join(a.Root, config.ConfirmedFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
