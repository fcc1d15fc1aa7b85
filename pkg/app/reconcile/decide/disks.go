package decide

import (
	"errors"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A diskGuard keeps the record of each place of data, and keeps a service off a place that lacks its data: because that
// is owed from a backup, or is on a disk that is not mounted. See docs/adr/0201-records-of-data.md.
//
// A debt is paid by a restore. A debt and a disk are given up only by --empty-volumes for the service.
type diskGuard struct {
	facts    *state.Facts
	record   *state.Record
	request  *request
	report   *report
	places   *placeFinder
	arrivals *arrivalFinder
}

func (g *diskGuard) look(path string) datarecord.Disk { return g.facts.Disks[path] }

// gap returns why a service must not start with its next containers.
func (g *diskGuard) gap(s spec.Service) datarecord.Gap {
	gap := g.draft(s).Gap(g.look)
	// A recovery has that consent for the data that no backup has. It is none for restoring the rest below a missing disk.
	wouldBeHidden := s.Consent.Arriving && gap.AwaitsDisk()
	if s.Consent.EmptyVolumes && !wouldBeHidden {
		return datarecord.Gap{}
	}
	return gap
}

// lostDisk completes the sentence "service NAME ...", or returns "".
func (g *diskGuard) lostDisk(s spec.Service) string {
	return g.gap(s).Text(g.facts.Local.Group, s.Name)
}

// draft returns the record for a service's next containers, with the mount points at which its data was last seen.
func (g *diskGuard) draft(s spec.Service) datarecord.Service {
	last := g.record.Data[s.Name].Service()
	next := datarecord.Service{Loss: last.Loss}
	for _, place := range g.placesOfData(s) {
		entry, isRecorded := g.entryOf(s, place)
		if isRecorded {
			next.Places = append(next.Places, entry)
		}
	}
	for _, debt := range last.Places { // a change of the Compose file does not end a debt
		if debt.IsOwed() && !g.isRestored(s) && !slices.ContainsFunc(next.Places, debt.Is) {
			next.Places = append(next.Places, debt)
		}
	}
	return next
}

// placesOfData has only a target for an anonymous volume that does not exist yet.
func (g *diskGuard) placesOfData(s spec.Service) []spec.MountedPlace {
	places := state.Without(g.places.of(s), func(place spec.MountedPlace) bool { return place.ReadOnly })
	for _, m := range s.Mounts {
		if m.Kind == spec.Inherited && s.KeepsDataIn(m) {
			places = append(places, m.MountedPlace)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(places, func(place spec.MountedPlace) bool {
		isRepeated := seen[place.Target]
		seen[place.Target] = true
		return isRepeated
	})
}

// entryOf returns false for a file of the project that is only not marked read-only.
func (g *diskGuard) entryOf(s spec.Service, place spec.MountedPlace) (_ datarecord.Entry, isRecorded bool) {
	entry := datarecord.Entry{Name: s.DataName(place), Target: place.Target, State: datarecord.Present}
	debt, isOwed := g.debtFor(s, entry)
	entry.Path = g.pathOf(s, place, debt)
	now := g.look(entry.Path)
	if entry.Path != "" {
		last := g.facts.LastSeen(*g.record, s.Name, entry.Path)
		entry.MountPoint, entry.Created = last.MountPoint, last.Created
	}
	if isOwed {
		entry.State, entry.MountPoint, entry.IsOptional = datarecord.Owed, debt.MountPoint, debt.IsOptional
	}
	isFilled := g.isFilled(s, place) || isOwed && (debt.IsOptional && g.isRestored(s) || g.isPaidBySharer(s, place))
	if isFilled && !entry.LacksDisk(now) {
		entry = entry.On(now)
	}
	isOfProject := place.Shipped != "" && !g.places.isWritten(place) && !slices.Contains(s.Data, entry.Name)
	return entry, isOwed || !isOfProject
}

// pathOf returns the path whose disk has a place, or "". For one of the engine's own volumes that is the directory of
// them all, if the engine has a disk of its own, or has had one on this node or on the lost one.
func (g *diskGuard) pathOf(s spec.Service, place spec.MountedPlace, debt datarecord.Entry) string {
	if _, isOfNode := g.facts.Disks[place.Path]; isOfNode {
		return place.Path
	}
	dir := g.facts.VolumeDir
	if isBound := place.Volume == "" && place.Path != ""; isBound || dir == "" {
		return ""
	}
	isOfEngine := func(p datarecord.Entry) bool {
		return p.IsOnDataDisk() && p.MountPoint != g.facts.OwnDisk && spec.IsBelow(p.MountPoint, dir)
	}
	now := datarecord.Entry{MountPoint: g.look(dir).MountPoint}
	if isOfEngine(now) || isOfEngine(g.facts.LastSeen(*g.record, s.Name, dir)) || debt.IsOwed() && isOfEngine(debt) {
		return dir
	}
	return ""
}

// debtFor returns what is owed for a place: to the service, or to a service that has had the place under another name.
func (g *diskGuard) debtFor(s spec.Service, entry datarecord.Entry) (debt datarecord.Entry, isOwed bool) {
	own := g.record.Data[s.Name].Service().Places
	if at := slices.IndexFunc(own, entry.Is); at >= 0 {
		return own[at], own[at].IsOwed()
	}
	for owner := range g.facts.Debts {
		for _, debt := range g.debtsOfAbsent(owner).Places {
			if debt.IsOwed() && debt.HasNameOf(entry) {
				return debt, true
			}
		}
	}
	return debt, false
}

// debtsOfAbsent returns the zero value for a service of the request, which has its own guard.
func (g *diskGuard) debtsOfAbsent(service string) datarecord.Service {
	if g.request.Includes(service) {
		return datarecord.Service{}
	}
	return g.record.Data[service].Service().With(g.facts.Debts[service])
}

// isFilled reports whether a move or a restore has brought data to a place or, in a preview, is about to.
func (g *diskGuard) isFilled(s spec.Service, place spec.MountedPlace) bool {
	return g.arrivals.expectsAll(s) || g.record.HasJustArrived(place.Location)
}

// isRestored reports whether a service gets any data with the request, or has got some and has not started since.
func (g *diskGuard) isRestored(s spec.Service) bool {
	return s.Consent.Arriving || g.record.Data[s.Name].ArrivedFor != 0
}

// isPaidBySharer reports whether another service has got the data of the same loss for a place, and has started on it.
func (g *diskGuard) isPaidBySharer(s spec.Service, place spec.MountedPlace) bool {
	loss := g.record.Data[s.Name].Record.Loss
	for _, d := range g.record.Data {
		hasPlace := slices.ContainsFunc(d.Places, func(had spec.MountedPlace) bool { return !had.ReadOnly && spec.IsBelow(had.Location, place.Location) })
		if hasPlace && loss != "" && d.Record.Loss == loss && !d.Record.Owes() {
			return true
		}
	}
	return false
}

// noteDisks stores the records. A gap stays in a record until it closes, or is given up.
func (g *diskGuard) noteDisks() {
	for _, s := range g.request.Services {
		next := g.draft(s)
		if g.gap(s).Reason == datarecord.None {
			g.warnOfAbsentDisks(s, next)
			next = g.asFound(s, next)
			g.payForAbsent(s, next)
		}
		g.store(s.Name, next)
	}
}

func (g *diskGuard) warnOfAbsentDisks(s spec.Service, next datarecord.Service) {
	for _, entry := range next.Places {
		if entry.LacksDisk(g.look(entry.Path)) {
			g.report.warnf(s.Name, "goes on without the disk at %s; if that is mounted again, it hides what the service writes to %s from now on", entry.MountPoint, entry.Name)
		}
	}
}

// asFound returns the record of a service that starts on what its places have now.
func (g *diskGuard) asFound(s spec.Service, draft datarecord.Service) datarecord.Service {
	next := datarecord.Service{Loss: draft.Loss}
	for _, entry := range draft.Places {
		if _, isMounted := s.MountAt(entry.Target); isMounted {
			now := g.look(entry.Path)
			if s.PerNode { // whose disk may be one for scratch data, which each boot formats
				now.Created = 0
			}
			next.Places = append(next.Places, entry.On(now))
		}
	}
	return next
}

// payForAbsent ends the debts that a service has taken over from its former name. It comes BEFORE its record is stored.
func (g *diskGuard) payForAbsent(s spec.Service, next datarecord.Service) {
	for owner := range g.facts.Debts {
		theirs := g.debtsOfAbsent(owner)
		left := state.Without(theirs.Places, func(debt datarecord.Entry) bool {
			return slices.ContainsFunc(next.Places, func(entry datarecord.Entry) bool {
				_, wasOwed := g.debtFor(s, entry)
				return wasOwed && debt.HasNameOf(entry)
			})
		})
		if len(left) < len(theirs.Places) {
			g.store(owner, datarecord.Service{Loss: theirs.Loss, Places: left})
		}
	}
}

// store makes no entry for a service that has never had data.
func (g *diskGuard) store(service string, next datarecord.Service) {
	d, isKnown := g.record.Data[service]
	if !isKnown && len(next.Places) == 0 && next.Loss == "" {
		return
	}
	d.Record, d.Disks = next, nil
	g.record.Data[service] = d
}

// checkArrivals fails if owed data would be put below the mount point of a disk that is missing. The disk would hide it.
func (g *diskGuard) checkArrivals() error {
	for _, s := range g.request.Services {
		if gap := g.gap(s); gap.AwaitsDisk() {
			return errcode.NoDisk.Mark(errors.New("service " + s.Name + " " + gap.Text(g.facts.Local.Group, s.Name)))
		}
	}
	return nil
}
