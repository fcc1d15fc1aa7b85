package bootdisk

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// systemd-boot does not see a UKI with one of these in place of ".efi".
const (
	stagedSuffix = ".staged"
	failedSuffix = ".failed"
)

type slot struct {
	name       string
	root, tree gpt.Partition
	file       fat.Entry    // the UKI
	image      sdboot.Image // zero without a UKI
	record     record
	status     Status
}

// A record holds what the name of a UKI cannot. Both slots' versions read and rewrite it:
// a field keeps its meaning for ever, and a new one must be safe to lose.
type record struct {
	Status   Status `json:"status"`
	Fallback bool   `json:"fallback,omitempty"` // a counter at zero means "boot second", not failure
	Before   Status `json:"before,omitempty"`   // of a Trial: what Deactivate restores
	SHA256   string `json:"sha256,omitempty"`   // of the UKI, unless the disk was made with it
	Reason   string `json:"reason,omitempty"`   // see Slot

	Proposal *proposal `json:"proposal,omitempty"` // kernel arguments that are not kept yet
}

func (s *slot) describe() Slot {
	if s.status == Empty {
		return Slot{Name: s.name, Status: Empty}
	}
	return Slot{Name: s.name, Version: s.image.Version, RootHash: s.image.RootHash.String(), Status: s.status, Reason: s.record.Reason}
}

func (s *slot) counter() esp.Entry {
	e, ok := esp.ParseEntry(s.file.Name)
	if !ok {
		e.Left = -1
	}
	e.Version = s.image.Version
	return e
}

func (s *slot) newer(than *slot) bool {
	return esp.CompareVersions(s.image.Version, than.image.Version) > 0
}

// trialName spells out the "-0", which tells a fresh trial from a blessed slot.
func (s *slot) trialName() string {
	return fmt.Sprintf("corebox_%s+%d-0.efi", s.image.Version, esp.Tries)
}

// statuses decides what the names and records of both slots mean.
func statuses(running, other *slot) (r, o Status) {
	r, o = running.stated(true), other.stated(false)
	// Slots that nothing is stated about were written by the image builder or by hand.
	// Of two bootable versions, the newer has to prove itself.
	assume := func(s, peer *slot, peerStatus Status) Status {
		peerBoots := peerStatus == "" || peerStatus == Good
		if peerBoots && s.newer(peer) {
			return Trial
		}
		return Good
	}
	if r == "" {
		r = assume(running, other, o)
	}
	if o == "" {
		o = assume(other, running, r)
	}
	isFallback := other.record.Fallback || r != Good // then a counter at zero is no failure
	standsBy := o == Good && isFallback
	if other.counter().Failed() && !standsBy {
		o = Failed
	}
	return r, o
}

// stated returns the status that a slot's own name and record give, or "".
func (s *slot) stated(running bool) Status {
	name := strings.ToLower(s.file.Name)
	armed := s.file.Is(s.counter().Armed().String())
	hasBooted := running || s.record.Status == Trial
	switch {
	case !s.image.Kernel:
		return Empty
	case strings.HasSuffix(name, stagedSuffix):
		return Staged
	case strings.HasSuffix(name, failedSuffix):
		return Failed
	case armed && hasBooted:
		return Good // only a bless leaves this name, which may have written no record
	case s.record.Status == Good || s.record.Status == Trial:
		return s.record.Status
	}
	return ""
}

// order returns the slot that is to boot next, and the other one.
func order(running, other *slot) (first, second *slot) {
	fallsBack := running.status == Failed && other.status == Good
	if other.status == Trial || fallsBack {
		return other, running
	}
	return running, other
}

// firstName is the name of the UKI that boots next. It always has a counter.
func (s *slot) firstName() string {
	switch c := s.counter(); {
	case s.status != Trial:
		return c.Armed().String()
	case c.Left < 0 || c.Done == 0:
		return s.trialName()
	default:
		return c.String()
	}
}

// secondName is the name of the other UKI. systemd-boot prefers entries with tries left,
// then newer versions. So a good slot loses to first exactly as long as that has tries, if
// it is older and never runs out, or newer and has run out already.
func (s *slot) secondName(first *slot) string {
	switch {
	case s.status == Failed:
		return "corebox_" + s.image.Version + failedSuffix
	case s.status == Staged:
		return "corebox_" + s.image.Version + stagedSuffix
	case s.newer(first):
		return s.counter().Exhausted().String()
	}
	return esp.Entry{Version: s.image.Version, Left: -1}.String()
}
