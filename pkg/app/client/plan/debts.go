package plan

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says which data is owed after a loss. The definitions name the places, and the lost node's records add the
// mount points. See docs/adr/0201-records-of-data.md.

// owedPlace takes the name of a service's place, and the record that the lost node had of the service.
func owedPlace(s project.Service, name string, known datarecord.Service) datarecord.Entry {
	p := datarecord.Entry{Name: project.Redact(name, s.Hidden), State: datarecord.Owed}
	if targets := s.TargetsOf(name); len(targets) > 0 {
		p.Target = project.Redact(targets[0], s.Hidden)
	}
	if at := slices.IndexFunc(known.Places, p.Is); at >= 0 && known.Places[at].IsOnDataDisk() {
		p.MountPoint = known.Places[at].MountPoint
	}
	return p
}

// Debts returns what is owed to an application that is not back. own lacks the places that another application brings back.
// known has the saved records, and isUnread says that nobody can tell what its backups have.
func (c Recovery) Debts(r *GroupRecovery, loss string, known datarecord.Group, isUnread bool) (all, own datarecord.Group) {
	all, own = datarecord.Group{}, datarecord.Group{}
	if r.Name == project.ProxyGroup { // which gets its certificates anew
		return all, own
	}
	for _, s := range r.services {
		if s.PerNode {
			continue
		}
		var places, shared []datarecord.Entry
		for _, name := range lostData(s) {
			p := owedPlace(s, name, known[s.Name])
			if owner := c.ownerOf(r, s, name); owner != nil && owner != r {
				shared = append(shared, p)
				continue
			}
			isOfImage := p.Target == "" // so hasPlace cannot tell whether a snapshot has it
			p.IsOptional = isOfImage || slices.Contains(s.DumpedData(), name)
			places = append(places, p)
		}
		for _, name := range s.UndeclaredMounts() { // a snapshot has such a mount only if the service has written to it
			p := owedPlace(s, name, known[s.Name])
			p.IsOptional = true
			isSaved := slices.ContainsFunc(r.Sources, func(from DataSource) bool {
				return from.Service == s.Name && overlaps(from.Targets(), s.TargetsOf(name))
			})
			wasWritten := slices.ContainsFunc(known[s.Name].Places, p.Is)
			if isSaved || r.Obstacle != "" && wasWritten || isUnread && !r.declaresData() {
				places = append(places, p)
			}
		}
		if len(places) > 0 {
			own[s.Name] = datarecord.Service{Loss: loss, Places: places}
		}
		if len(places)+len(shared) > 0 {
			all[s.Name] = datarecord.Service{Loss: loss, Places: slices.Concat(places, shared)}
		}
	}
	return all, own
}

func (r *GroupRecovery) declaresData() bool {
	return slices.ContainsFunc(r.services, func(s project.Service) bool { return len(s.Data) > 0 })
}

// lostData leaves out what has outlasted the node.
func lostData(s project.Service) []string {
	names := s.WrittenData()
	if backup := s.Tasks().Backup; backup != nil {
		names = append(names, without(backup.Reads, names)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return needsNoBackup(s, name) })
}

// KeepData takes the services that have their data in the new cluster, and may have written since. No snapshot replaces that.
func (r *GroupRecovery) KeepData(services []string) {
	r.Sources = slices.DeleteFunc(r.Sources, func(from DataSource) bool { return slices.Contains(services, from.Service) })
}

// LostPlaces returns the debt of a service that is restored after the loss of its node. Any restore pays it: the operator
// has agreed to what the backups lack, and the restore may bring an earlier definition with other mounts.
func LostPlaces(s project.Service, known datarecord.Service) (places []datarecord.Entry) {
	for _, name := range slices.Concat(s.WrittenData(), s.UndeclaredMounts()) {
		p := owedPlace(s, name, known)
		p.IsOptional = true
		places = append(places, p)
	}
	return places
}

// Debts returns what is owed to the services that are restored, or that would start without their data by themselves.
// loss is the ID of the lost node.
func (c StrandedRecovery) Debts(loss string) datarecord.Group {
	debts := datarecord.Group{}
	for _, s := range c.Services {
		isOwed := slices.Contains(c.Restored, s.Service) || s.HasNoDataNode && slices.Contains(c.Unagreed, s.Service)
		if isOwed && len(s.Places) > 0 {
			debts[s.Service] = datarecord.Service{Loss: loss, Places: s.Places}
		}
	}
	return debts
}

// NotesOnDisks names the disks that the data of a move leaves, unless the records of the node that gets it show such a disk.
// A move needs none, because its data is not lost: the node stops a service if a later mount hides that data.
func NotesOnDisks(application string, moving datarecord.Group, to string, theirs datarecord.Groups) (notes []string) {
	known := map[string]bool{}
	for _, group := range theirs {
		for _, disk := range group.Disks() {
			known[disk] = true
		}
	}
	for _, disk := range moving.Disks() {
		if !known[disk] {
			const format = "%s has data on a disk at %s; unless %s has one mounted there, that data goes to its system disk"
			notes = append(notes, fmt.Sprintf(format, application, disk, to))
		}
	}
	return notes
}
