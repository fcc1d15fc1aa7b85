package agent

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// maxOutages is how many trials of a version may end in an outage. Each began moments after the
// old version had reached the repository and the quorum, so that many are no coincidence.
const maxOutages = 3

// A postponement is a version whose trials have only ended in outages. It is not rejected.
type postponement struct {
	Version string    `json:"version"`
	Outages int       `json:"outages"`
	Until   time.Time `json:"until,omitzero"`
}

// limit shortens a postponement that was stored while the clock was ahead.
func (p *postponement) limit(interval time.Duration) {
	latest := time.Now().Add(time.Duration(p.Outages) * interval)
	if p.Until.After(latest) {
		p.Until = latest
	}
}

// postponement returns that of a version, which is zero if it has none.
func (r *record) postponement(version string) postponement {
	if r.Postponed.Version != version {
		return postponement{}
	}
	return r.Postponed
}

// conclude records the outcome of a trial, in whichever version came out of it.
func (a *agent) conclude() error {
	u := a.record.Update
	kept := a.slots.Running.Version == u.Image.Version
	if kept {
		return a.keep()
	}
	baseline, _ := gate.Load(a.Dir, u.Image.Version) // only the verdict is of use now
	reason := printable(cmp.Or(a.slots.Other.Reason, baseline.Verdict, fmt.Sprintf("it crashed or was reset in all of its %d boots", esp.Tries)))
	outages := a.record.postponement(u.Image.Version).Outages + 1
	switch {
	case !baseline.Outage:
		return a.reject(reason)
	case outages >= maxOutages:
		return a.reject(fmt.Sprintf("in %d trials: %s", outages, reason))
	}
	return a.postpone(outages, reason)
}

func (a *agent) keep() error {
	u := a.record.Update
	version := u.Image.Version
	delete(a.record.Rejected, version)
	wentBack := u.Rollback || esp.CompareVersions(version, u.From) < 0
	switch {
	case u.Recall: // the withdrawal keeps the node from returning
	case wentBack:
		a.record.Rejected[u.From] = wentBackTo + version
	default:
		if err := a.updateLoader(u); err != nil {
			a.note("warning", "the bootloader was not updated: "+err.Error())
		}
	}
	a.record.Postponed = postponement{}
	a.record.owe(nil)
	a.oweResumption(completed)
	a.note("completed", u.describe())
	a.tell(omaha.Completed, "")
	return a.finish()
}

func (a *agent) reject(reason string) error {
	version := a.record.Update.Image.Version
	a.record.Rejected[version] = reason
	a.record.Postponed = postponement{}
	a.record.owe(&lock.Halt{Version: version, Node: a.Host.Name(), Reason: reason})
	a.oweResumption(failed)
	a.note("failed", reason)
	a.tell(omaha.Failed, reason)
	return a.finish()
}

// postpone keeps the update staged. It halts nobody, and the Omaha server hears of no failure.
func (a *agent) postpone(outages int, reason string) error {
	u := a.record.Update
	u.ActivatedIn = ""
	if u.Urgency != plan.Never {
		u.Urgency = plan.ByStrategy // the order to hurry was for that moment
	}
	until := time.Now().Add(time.Duration(outages) * a.config.Interval)
	a.record.Postponed = postponement{Version: u.Image.Version, Outages: outages, Until: until}
	a.record.owe(nil)
	a.oweResumption(failed)
	a.note("postponed", reason)
	if err := a.save(); err != nil {
		return err
	}
	return gate.Forget(a.Dir, u.Image.Version)
}

func (a *agent) finish() error {
	version, bundleDir := a.record.Update.Image.Version, filepath.Dir(a.record.Update.Bundle)
	a.record.Update, a.steps, a.checks.next = nil, attempt{}, time.Time{}
	if err := a.save(); err != nil {
		return err
	}
	if filepath.Dir(bundleDir) == a.path("uploads") { // of `nodectl upgrade`, whose next run tries again
		_ = os.RemoveAll(bundleDir)
	}
	forgetErr := gate.Forget(a.Dir, version) // the downloads go in any case
	return errors.Join(forgetErr, os.RemoveAll(a.path(ukiFile)), os.RemoveAll(a.path(loaderFile)))
}
