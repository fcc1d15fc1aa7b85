package bootdisk

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// A proposal reaches systemd-boot as an entry with one try, and GRUB through its state file.
const (
	entriesDir     = "loader/entries"
	proposalPrefix = "corebox-arguments-"
)

func (p *proposal) entryName() string { return proposalPrefix + p.ID + "+1.conf" }

// countProposal notes that a bootloader has started a slot's proposal.
func (v *view) countProposal(s *slot, commandLine string) {
	p := s.record.Proposal
	if p == nil {
		return
	}
	_, err := v.files.Stat(entriesDir + "/" + proposalPrefix + p.ID + "+0-1.conf")
	bySystemdBoot := err == nil
	byGRUB := v.grub.ProposalUsed && p.isIn(v.grub.Proposal)
	p.Used = p.Used || bySystemdBoot || byGRUB || p.isIn(commandLine)
}

// offered returns the proposal that the next boot is to try, or nil. One boot never tries
// both new arguments and a new version, and a fallback uses the arguments that worked.
func (v *view) offered() *proposal {
	first, _ := order(v.running, v.other)
	p := v.running.record.Proposal
	if p == nil || p.Used || first != v.running || first.status != Good {
		return nil
	}
	return p
}

// withdrawEntries removes the entries that could start a proposal that is not offered. It
// runs BEFORE the records change. A used entry stays until they say that it was used.
func (v *view) withdrawEntries() error {
	p := v.offered()
	return v.removeEntries(func(name string) bool {
		current := p != nil && name == p.entryName()
		return strings.HasSuffix(name, "+1.conf") && !current
	})
}

// offerEntry leaves the entry of the offered proposal, and no other. It runs AFTER the
// records change.
func (v *view) offerEntry() error {
	p := v.offered()
	if err := v.removeEntries(func(name string) bool { return p == nil || name != p.entryName() }); err != nil {
		return err
	}
	if p == nil {
		return nil
	}
	// The sort key puts it before all UKIs. systemd-boot ignores it once the UKI is renamed.
	text := fmt.Appendf(nil, "title corebox %s (new kernel arguments)\nsort-key 0\nefi /%s/%s\noptions %s\n",
		v.running.image.Version, esp.Folder, v.running.file.Name, p.CommandLine)
	if err := v.files.WriteFile(entriesDir+"/"+p.entryName(), text); err != nil {
		return err
	}
	// Only the last entry of a directory is renamed atomically by firmware.
	entries, err := v.files.ReadDir(entriesDir)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(entries, func(e fat.Entry) bool { return e.Is(p.entryName()) })
	return v.files.WriteDir(entriesDir, slices.Concat(entries[:i], entries[i+1:], entries[i:i+1]))
}

// removeEntries removes those entries of proposals whose name, in lower case, is obsolete.
func (v *view) removeEntries(obsolete func(name string) bool) error {
	return v.removeFiles(entriesDir, func(e fat.Entry) bool {
		name := strings.ToLower(e.Name)
		return strings.HasPrefix(name, proposalPrefix) && obsolete(name)
	})
}
