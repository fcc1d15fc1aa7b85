package driver

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// This file says what an order means for a node that has no turn.

// Facts are what a node says of itself.
type Facts nodeapi.UpgradeFacts

// HasOtherRoot reports whether the node is known to run another build than the one with a root hash.
func (f Facts) HasOtherRoot(hash string) bool {
	isKnown := hash != "" && strings.Contains(f.CommandLine, "roothash=")
	return isKnown && !slices.Contains(strings.Fields(f.CommandLine), "roothash="+hash)
}

// Exemption says why a node takes no release from a workstation, or is "".
func (f Facts) Exemption() string {
	switch {
	case f.Publisher:
		return "it takes only the releases of its publisher; 'sudo updatectl apply' on the node updates it now"
	case f.SecureBoot:
		return "it has Secure Boot, and takes only releases that are signed for that; see 'updatectl secure-boot sign --help'"
	}
	return ""
}

// Platform returns the node's.
func (f Facts) Platform() manifest.Platform { return manifest.Platform(f.Status.Platform) }

// IsUpdatingTo reports whether an update to a version is in progress.
func (f Facts) IsUpdatingTo(version string) bool {
	return f.Status.Update != nil && f.Status.Update.Version == version
}

// HasRejected reports whether a version has failed on the node, or its owner has gone back from it, and nobody has tried it since.
func (f Facts) HasRejected(version string) bool {
	_, isRejected := f.Status.Rejected[version]
	return isRejected && !f.IsUpdatingTo(version)
}

// Detail returns what the updater says about its update to a version. It may quote a hook, a health check or a setting.
func (f Facts) Detail(version string) string {
	switch s := f.Status; {
	case f.HasRejected(version):
		return s.Rejected[version]
	case s.Failed || s.Update == nil:
		return s.Error
	default:
		return s.Reason
	}
}

// isMidway reports whether the updater takes no new release now.
func (f Facts) isMidway() bool {
	return f.Status.State == control.Trial || f.Status.State == control.Rebooting
}

// isPreparing reports whether the node takes the lock, drains, or records what works. That may take minutes.
func (f Facts) isPreparing(version string) bool {
	s := f.Status
	hasBeenTried := s.Running.Version == version || s.Other.Status == failedSlot
	return s.State == control.Preparing && !s.Failed && f.IsUpdatingTo(version) && !hasBeenTried
}

func (f Facts) waitsFor(code errcode.Code) bool {
	return f.Status.State == control.Waiting && errors.Is(f.Status.ReasonCode.Received(f.Status.Reason), code)
}

// IsTooOld goes by what a node can do, because owners number their own builds.
// A node without a readable status gets the benefit of the doubt, because an upgrade may be what repairs the store.
func (s Sighting) IsTooOld(status *registry.Status) bool {
	if s.Err != nil || s.Facts.Exemption() != "" {
		return errors.Is(s.Err, errcode.NotFound)
	}
	return !s.Facts.TakesOrders || status != nil && status.Compose != 0 && status.Compose < project.BaseAbility
}

// An Assessment is where a node is, and what the state machine needs to know of that.
type Assessment struct {
	Standing  upgrades.Standing
	Text      string
	HasDetail bool
	condition rollout.Condition
}

func is(standing upgrades.Standing, condition rollout.Condition, format string, args ...any) Assessment {
	return Assessment{Standing: standing, Text: fmt.Sprintf(format, args...), condition: condition}
}

func refused(format string, args ...any) Assessment {
	return is(upgrades.Refused, rollout.Unable, "cannot take the release: "+format, args...)
}

func (a Assessment) withDetail() Assessment {
	a.HasDetail = true
	return a
}

// isReady reports whether the node waits only for its turn.
func (a Assessment) isReady() bool {
	return a.Standing == upgrades.Waiting && (a.condition == rollout.Ready || a.condition == rollout.Slow)
}

func ready() Assessment    { return is(upgrades.Waiting, rollout.Ready, "") }
func underWay() Assessment { return is(upgrades.Upgrading, rollout.Changing, "") }
func elsewhere() Assessment {
	return is(upgrades.Waiting, rollout.Later, "is in the middle of another update")
}

func current(f Facts) Assessment {
	return is(upgrades.Current, rollout.Arrived, "runs %s", f.Status.Running.Version)
}

func exempt(format string, args ...any) Assessment {
	return is(upgrades.Exempt, rollout.Unable, "is left alone: "+format, args...)
}

func outsideWindow(f Facts, version string) Assessment {
	return is(upgrades.Deferred, rollout.Later, "reboots into %s in its window, from %s", version, f.Status.NextWindow.Format(windowFormat))
}

func rejected(version string) Assessment {
	return is(upgrades.Deferred, rollout.Unable, "has rejected %s, and takes it only with --retry", version).withDetail()
}

const windowFormat = "Mon 15:04 MST"

// Holding returns the assessment of a node that an order may hold back.
func (a Assessment) Holding(o upgrades.Order, node string) Assessment {
	isBehind := slices.Contains([]upgrades.Standing{upgrades.Waiting, upgrades.Deferred, upgrades.Down, upgrades.Refused}, a.Standing)
	if isBehind && slices.Contains(o.Strategy.Hold, node) {
		return is(upgrades.Held, rollout.Unable, "is held back until 'nodectl upgrade --hold' leaves it out")
	}
	return a
}

// Admitting returns the assessment of a node that would start a version, which corebox.yaml may not admit.
func (a Assessment) Admitting(d upgrades.Declaration, version string) Assessment {
	wouldStart := a.isReady() || a.Standing == upgrades.Staged || a.Standing == upgrades.Deferred
	if wouldStart && !d.Admits(version) {
		return is(upgrades.Deferred, rollout.Unable, "starts %s only once a commit names it", version)
	}
	return a
}

func silent(err error) Assessment {
	if nodeapi.HasResponded(err) {
		return refused("it responds with an error").withDetail()
	}
	return is(upgrades.Down, rollout.Unable, "is down, and holds up no other node")
}

// Assess is for an order that hands a release over. With stagesEarly, a node outside its window gets the release at once,
// because the driver will not be there when the window opens.
func Assess(o upgrades.Order, s Sighting, stagesEarly bool) Assessment {
	if s.Err != nil {
		return silent(s.Err)
	}
	return assessTaker(o, s.Facts, stagesEarly)
}

func assessTaker(o upgrades.Order, f Facts, stagesEarly bool) Assessment {
	image, hasImage := o.ImageFor(f.Platform())
	s, version := f.Status, image.Version
	order := esp.CompareVersions(s.Running.Version, version)
	runsIt := hasImage && order == 0 && !f.HasOtherRoot(image.RootHash)
	isOutsideWindow := !o.Now && !s.NextWindow.IsZero()
	outcome, text := judge(f, version)
	switch {
	case f.IsUpdatingTo(version) && (runsIt || f.isMidway()):
		return underWay()
	case runsIt && !f.isMidway():
		return current(f)
	case f.Exemption() != "":
		return exempt("%s", f.Exemption())
	case !hasImage:
		return refused("it needs an image for %s; name that platform's ISO with --image, or run 'make install ARCH=%s FLAVOR=%s' on Linux", s.Platform, f.Platform().Architecture(), f.Platform().Flavor())
	case f.isMidway():
		return elsewhere()
	case order == 0:
		return refused("it runs another build with the same version, %s; 'make upgrade' builds one with a new version", version)
	case order > 0:
		return exempt("it runs %s, which is newer than %s; 'make upgrade' builds a newer version, and 'nodectl upgrade --rollback' goes back", s.Running.Version, version)
	case s.Update != nil && !s.Failed && esp.CompareVersions(s.Update.Version, version) > 0:
		return is(upgrades.Deferred, rollout.Unable, "is about to start %s, which is newer than %s", s.Update.Version, version)
	case s.Pin != "" && s.Pin != version:
		return is(upgrades.Deferred, rollout.Unable, "is pinned to %s, and gets %s when the pin is removed", s.Pin, version)
	case image.IsDevelopment && !slices.Contains(strings.Fields(f.CommandLine), "corebox.dev"):
		return refused("it runs a production image, and this is a development image, whose console needs no login; use 'make install' or 'make image'")
	case f.HasRejected(version) && !o.Retry:
		return rejected(version)
	case outcome == staged && !o.Now:
		return is(upgrades.Staged, rollout.Staged, "%s", text)
	case isOutsideWindow && !stagesEarly:
		return outsideWindow(f, version)
	case isOutsideWindow, !o.Now && s.Strategy == string(config.Off):
		return is(upgrades.Waiting, rollout.Slow, "")
	}
	return ready()
}

// assessFollower is for a version that the node has from its channel. The driver only says when the node may take the reboot lock.
func assessFollower(version string, f Facts) Assessment {
	s := f.Status
	takesLock := s.Strategy == string(config.Auto) || s.Strategy == string(config.Lock)
	runsIt := esp.CompareVersions(s.Running.Version, version) >= 0
	switch {
	case f.IsUpdatingTo(version) && (runsIt || f.isMidway()):
		return underWay()
	case runsIt:
		return current(f)
	case f.HasRejected(version):
		return is(upgrades.Deferred, rollout.Unable, "has rejected %s", version).withDetail()
	case !f.IsUpdatingTo(version):
		return exempt("its channel no longer offers it %s", version)
	case !takesLock:
		return exempt("it does not take the reboot lock under REBOOT_STRATEGY=%s", s.Strategy)
	case s.Failed:
		return refused("a step of its update fails").withDetail()
	case !s.NextWindow.IsZero():
		return outsideWindow(f, version)
	case s.State == control.Waiting && !f.waitsFor(errcode.AwaitsPermit):
		return is(upgrades.Deferred, rollout.Later, "is not ready to reboot").withDetail()
	}
	return ready()
}

// AssessReturn is for a rollback. hasArrived says that the node has been without the release since that was ordered.
func AssessReturn(o upgrades.Order, f Facts, hasArrived bool) Assessment {
	image, hasImage := o.ImageFor(f.Platform())
	s, version := f.Status, image.Version
	runsIt := hasImage && s.Running.Version == version && !f.HasOtherRoot(image.RootHash)
	hasEarlier := s.Other.Status == goodSlot && esp.CompareVersions(s.Other.Version, version) < 0
	isOnTrial := runsIt && s.State == control.Trial
	switch isComing := f.IsUpdatingTo(version) && (!f.Publisher || f.isMidway()); {
	case !runsIt && !isComing:
		return current(f)
	case hasArrived:
		return exempt("it has got %s again since the rollback", version)
	case isOnTrial && hasEarlier && s.Pin != version:
		return ready()
	case isOnTrial:
		return is(upgrades.Waiting, rollout.Later, "is on trial with %s, and keeps the reboot lock until its health gate has decided", version)
	case f.isMidway() && isComing:
		return is(upgrades.Waiting, rollout.Later, "is rebooting with the reboot lock, and goes back when it is up")
	case f.isMidway(), runsIt && isComing:
		return elsewhere()
	case isComing:
		return is(upgrades.Waiting, rollout.Later, "cancelling its update to %s", version)
	case s.Pin == version:
		return is(upgrades.Deferred, rollout.Unable, "is pinned to %s, and goes back when the pin is removed", version)
	case !hasEarlier:
		return is(upgrades.Refused, rollout.Unable, "cannot go back: its other slot has %s, and no earlier version that has worked", cmp.Or(s.Other.Version, "nothing"))
	}
	return ready()
}

// These are bootdisk.Good, bootdisk.Failed, plan.ForLock and plan.ForPermit, which a client for another system cannot import.
const goodSlot, failedSlot, lockCause, permitCause = "good", "failed", "lock", "permit"
