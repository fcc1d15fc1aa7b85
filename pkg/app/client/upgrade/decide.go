package upgrade

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// facts are what a node says of itself.
type facts nodeapi.UpgradeFacts

// isTooOld goes by what a node can do, because owners number their own builds.
// A node without a readable status gets the benefit of the doubt, because an upgrade may be what repairs the store.
func (f facts) isTooOld(status *registry.Status) bool {
	return !f.TakesDeltas || status != nil && status.Compose != 0 && status.Compose < project.BaseAbility
}

// hasOtherRoot reports whether the node is known to run another build than that of a slot.
func (f facts) hasOtherRoot(slot slotdir.Slot) bool {
	return strings.Contains(f.CommandLine, "roothash=") && !slices.Contains(strings.Fields(f.CommandLine), "roothash="+slot.RootHash)
}

// exemption says why a node takes no release from a workstation, or is "".
func (f facts) exemption() string {
	switch {
	case f.Publisher:
		return "it takes only the releases of its publisher; 'sudo updatectl apply' on the node updates it now"
	case f.SecureBoot:
		return "it has Secure Boot, and takes only releases that are signed for that; see 'updatectl secure-boot sign --help'"
	}
	return ""
}

// An action is what a node needs.
type action int

const (
	leave action = iota
	send
	await // it has the release already
)

// decide returns an error if the upgrade must not begin on ANY node.
func decide(f facts, target slotdir.Slot, o Options) (action, error) {
	s, parameters := f.Status, strings.Fields(f.CommandLine)
	order := esp.CompareVersions(s.Running.Version, target.Version)
	isUnderWay := s.Update != nil && s.Update.Version == target.Version
	takesCommands := s.State != control.Trial && s.State != control.Rebooting
	reason, isRejected := s.Rejected[target.Version]
	switch {
	case order == 0 && f.hasOtherRoot(target):
		return leave, fmt.Errorf("it runs another build with the same version, %s; 'make upgrade' builds one with a new version", target.Version)
	case isUnderWay && (order == 0 || !takesCommands):
		return await, nil
	case !takesCommands:
		return leave, errors.New("it is in the middle of another update; try again when that has ended")
	case order == 0:
		return leave, nil
	case order > 0:
		return leave, fmt.Errorf("it runs %s, which is newer than %s; 'make upgrade' builds a newer version, and 'sudo updatectl rollback' on the node goes back", s.Running.Version, target.Version)
	case s.Pin != "" && s.Pin != target.Version:
		return leave, fmt.Errorf("it is pinned to %s; choose other nodes with --node, or see 'updatectl pin --help'", s.Pin)
	case target.IsDevelopment() && !slices.Contains(parameters, "corebox.dev"):
		return leave, errors.New("it runs a production image, and this is a development image, whose console needs no login; use 'make install' or 'make image'")
	case isUnderWay && !s.Failed && !o.Now && !o.Retry:
		return await, nil
	case isRejected && !isUnderWay && !o.Retry:
		return leave, fmt.Errorf("it has rejected %s: %s; build a newer version, or pass --retry", target.Version, reason)
	}
	return send, nil
}

// checkChannel lets a node get a publisher if, and only if, its owner has asked for that.
func checkChannel(a action, target slotdir.Slot, o Options) error {
	hasPublisher := target.HasPublisher()
	switch {
	case o.FollowChannel && !hasPublisher:
		return fmt.Errorf("%s has no publisher, so there is no channel to follow", target.Version)
	case !o.FollowChannel && hasPublisher && a == send:
		return fmt.Errorf("%s has a publisher's keys, so the node would then take releases only from that publisher's channel; "+
			"pass --follow-channel if you want that, or run 'make upgrade', which builds a release without them", target.Version)
	}
	return nil
}

// An outcome is how far a node has come.
type outcome int

const (
	working    outcome = iota
	struggling         // a step has failed, and the updater repeats it
	failed
	staged // the node reboots later
	upgraded
)

// judge reads the status of a node that has accepted a version.
func judge(s control.Status, version string) (outcome, string) {
	isUnderWay := s.Update != nil && s.Update.Version == version
	reason, isRejected := s.Rejected[version]
	waitsFor := errcode.Of(s.ReasonCode.Received(s.Reason))
	switch {
	case s.State == control.Trial && !s.Until.IsZero():
		return working, fmt.Sprintf("checking the health of %s, which must pass by %s or the node falls back: %s", s.Running.Version, s.Until.Format("15:04 MST"), s.Reason)
	case s.State == control.Trial:
		return working, "checking the health of " + s.Running.Version
	case !isUnderWay && s.Running.Version == version:
		return upgraded, "runs " + version
	case !isUnderWay && errors.Is(s.ErrorCode.Received(s.Error), errcode.BadDelta): // a rejection is from an earlier try
		return failed, s.Error
	case !isUnderWay && isRejected:
		return failed, fmt.Sprintf("%s has failed, and the node is back on %s: %s", version, s.Running.Version, reason)
	case !isUnderWay:
		return failed, "the update was cancelled: " + cmp.Or(s.Error, "see 'updatectl history' on the node")
	case s.Failed:
		return struggling, s.Error
	case s.State == control.Downloading:
		return working, "writing slot " + s.Other.Name
	case s.State != control.Waiting:
		return working, cmp.Or(s.Reason, string(s.State))
	case waitsFor == errcode.Halted:
		return failed, s.Reason
	case waitsFor == errcode.AwaitsWindow:
		return staged, fmt.Sprintf("reboots into %s in its window, from %s", version, s.Until.Format("Mon 15:04 MST"))
	case waitsFor == errcode.AwaitsReboot:
		return staged, "starts " + version + " when you reboot it"
	}
	return working, "waiting: " + s.Reason
}
