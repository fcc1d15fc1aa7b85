package succession

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
)

// This file plans the step that tells the nodes which data is owed, and reads their records before a node is removed.

// owe comes BEFORE any step that could start a service on the successor. withoutDisks has the mount points of the lost
// disks that the operator does without.
func (p *Plan) owe(loss string, debts datarecord.Groups, withoutDisks []string) {
	step := Step{Action: Owe, Loss: loss, Debts: datarecord.Groups{}}
	for _, name := range slices.Sorted(maps.Keys(debts)) {
		step.Debts[name] = debts[name].WithoutDisks(withoutDisks)
		for _, disk := range step.Debts[name].Disks() {
			const format = "%s had data on a disk at %s, and stays away until %s has one there; --without-disk %[2]s restores it without"
			p.notef(format, name, disk, p.New)
		}
	}
	if len(step.Debts) > 0 {
		p.add(step)
	}
}

// checkDisks refuses a mount point that none of some records has.
func checkDisks(withoutDisks []string, records datarecord.Groups) error {
	var disks []string
	for _, group := range records {
		disks = append(disks, group.Disks()...)
	}
	disks = slices.Compact(slices.Sorted(slices.Values(disks)))
	for _, point := range withoutDisks {
		switch {
		case slices.Contains(disks, path.Clean(point)):
		case len(disks) == 0:
			return fmt.Errorf("no application had data on a disk at %q or any other; leave out --without-disk", point)
		default:
			return fmt.Errorf("no application had data on a disk at %q; --without-disk takes %s", point, strings.Join(disks, ", "))
		}
	}
	return nil
}

// surveyRecords keeps Old while it has the former data of a service whose data New does not record as present.
// No node has a record of a place that is only read.
func (p *Plan) surveyRecords(f Facts, g Group) {
	for _, s := range g.On(p.New) {
		record, hasRecord := f.New.Records[g.Name][s.Name]
		_, isOnOld := f.Old.Records[g.Name][s.Name]
		hasMoved := s.HasData && !s.OnlyReads && !s.IsPerNode && !slices.Contains(s.Nodes, p.Old) && (isOnOld || f.hasLeftover(g.Name, s.Name))
		isPresent := hasRecord && !record.Owes()
		if hasMoved && f.New.Records != nil && !isPresent {
			p.stayf("%s has no record that the data of service %s of %s is there; see %s", p.New, s.Name, g.Name, f.Words.Quote("status", g.Name))
		}
	}
}
