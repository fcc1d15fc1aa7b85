package backupset

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file chooses the snapshots of every restore. doubts.go says when the owner has to.

// A Source is a service that is to get data.
type Source struct {
	// Owner has the cluster whose backups are preferred, and the names under which the service's snapshots were made.
	Owner transfer.Owner
	// Listing is ALL of its repository, in any order.
	Listing []transfer.Snapshot
	Past    Past
}

// A Query is what a restore of one application asks for.
type Query struct {
	Sources []Source
	// Named has the owner's choices: numbers of backups, or beginnings of snapshots' IDs. A service gets a snapshot of its own
	// that is named, or else the first of these backups that has it.
	Named []string
	// NeedsDump prefers, for the latest, a snapshot with a dump.
	NeedsDump bool
}

// A Pick is the snapshot that a service gets. It is the zero value if no backup has the service.
type Pick struct {
	transfer.Snapshot
	IsNamed bool // the owner has named it, or the number of its backup
	// Origin is for the record of the service's next backup.
	Origin Origin

	backup Backup
}

// A Choice is the result of a Query.
type Choice struct {
	Picks []Pick // one for each of the Sources
	// Notes has a sentence for each service that gets another backup than the rest, and for a later backup that does not count.
	Notes []string
}

// ErrUnknown says that a repository has nothing with a name.
var ErrUnknown = errors.New("the repository has no")

// Choose takes the last backup that counts, or the named one. A service that it lacks gets its last backup before that.
// Choose fails with a *Doubt if a service would get its latest unasked, and that may not be what the owner means.
func Choose(q Query) (Choice, error) {
	histories := lists.Map(q.Sources, func(from Source) History { return Read(from.Listing, from.Owner.Group) })
	q.discountUnfollowed(histories)
	anchors, err := q.anchors(histories)
	if err != nil {
		return Choice{}, err
	}
	var c Choice
	for i, from := range q.Sources {
		var p Pick
		if len(anchors) == 0 {
			p, err = from.latest(histories[i], q.NeedsDump)
		} else {
			p, err = from.named(histories[i], anchors)
		}
		if doubt, isDoubt := errors.AsType[*Doubt](err); isDoubt {
			doubt.addFlawsOfOthers(q.Sources, histories, i)
		}
		if err != nil {
			return Choice{}, err
		}
		p.Origin = Origin{Parent: p.Number(), Settled: histories[i].Highest()}
		c.Picks = append(c.Picks, p)
		if len(anchors) == 0 {
			c.noteUnfinished(histories[i], p)
		}
	}
	c.noteLacks(anchors)
	return c, nil
}

// discountUnfollowed is for a run that has died between the repositories of two services.
func (q Query) discountUnfollowed(histories []History) {
	for j, awaited := range q.Sources {
		theirs := histories[j].with(awaited.Owner.Service)
		for _, h := range histories {
			for i, b := range h {
				hasCome := func(other Backup) bool { return other.Run == b.Run || other.Number > b.Number }
				if b.Lacks()[awaited.Owner.Service] == Follows && theirs.last(hasCome) < 0 {
					h[i].Unfinished, h[i].Snapshots = b.all(), nil
				}
			}
		}
	}
}

// Latest returns the snapshot that the Past has to describe, or the zero value.
func (from Source) Latest() transfer.Snapshot {
	h := Read(from.Listing, from.Owner.Group).with(from.Owner.Service)
	if len(h) == 0 {
		return transfer.Snapshot{}
	}
	return from.pick(h[from.last(h, anyBackup)]).Snapshot
}

func anyBackup(Backup) bool { return true }

// last returns the index of the last backup that matches, and is of the owner's cluster if possible, or else -1.
func (from Source) last(h History, matches func(Backup) bool) int {
	if own := h.last(func(b Backup) bool { return b.Cluster == from.Owner.Cluster && matches(b) }); own >= 0 {
		return own
	}
	return h.last(matches)
}

func (from Source) pick(b Backup) Pick {
	s, _ := b.Of(from.Owner.Service) // the caller has checked that
	return Pick{Snapshot: s, backup: b}
}

func (from Source) latest(all History, needsDump bool) (Pick, error) {
	h := all.with(from.Owner.Service)
	if len(h) == 0 {
		return Pick{}, from.doubtOfUnfinished(all)
	}
	withDumps := slices.DeleteFunc(slices.Clone(h), func(b Backup) bool { return !from.pick(b).HasDump() })
	if needsDump && len(withDumps) > 0 {
		h = withDumps
	}
	at := from.last(h, anyBackup)
	return from.pick(h[at]), from.doubt(h, at)
}

// An anchor is a backup that the owner has named.
type anchor struct {
	Backup
	snapshot transfer.Snapshot // if that was named
}

// isUnfinished reports whether what was named does not count. The part of another node may.
func (a anchor) isUnfinished() bool {
	isNamed := func(s transfer.Snapshot) bool { return s.ID == a.snapshot.ID }
	return len(a.Snapshots) == 0 || slices.ContainsFunc(a.Unfinished, isNamed) && a.Number > 0
}

// indexOf returns -1 unless the repository has a part of a backup.
func (h History) indexOf(other Backup) int {
	return h.last(func(b Backup) bool {
		return b.Run == other.Run && b.Cluster == other.Cluster && b.Number == other.Number
	})
}

// anchors has several for one number if the services have several repositories.
func (q Query) anchors(histories []History) (all []anchor, err error) {
	for _, name := range q.Named {
		var found []anchor
		var unknown error
		for i, from := range q.Sources {
			a, err := resolve(from.Listing, from.Owner.Group, name)
			if errors.Is(err, ErrUnknown) {
				unknown = err
				continue
			}
			if err != nil {
				return nil, err
			}
			if len(found) > 0 && found[0].snapshot.ID != a.snapshot.ID && a.snapshot.ID != "" && found[0].snapshot.ID != "" {
				return nil, fmt.Errorf("several snapshots begin with %s", name)
			}
			if at := histories[i].indexOf(a.Backup); at >= 0 {
				a.Backup = histories[i][at] // which discountUnfollowed has seen
			}
			found = append(found, a)
		}
		if len(found) == 0 && unknown != nil {
			return nil, unknown
		}
		all = append(all, found...)
	}
	return all, nil
}

// NumberIn returns the number of a backup that a name stands for, or 0 if it is the beginning of an ID. Eight digits may
// be an ID as it is shown, and so may fewer in a repository that has only backups of earlier releases.
func NumberIn(listing []transfer.Snapshot, name string) int {
	isNumber := len(name) < 8 && strings.Trim(name, "0123456789") == "" && !strings.HasPrefix(name, "0")
	if !isNumber || !slices.ContainsFunc(listing, func(s transfer.Snapshot) bool { return s.Number() > 0 }) {
		return 0
	}
	number, _ := strconv.Atoi(name) // the empty name is none
	return number
}

// Has reports whether a name may stand for a backup of an application. Choose refuses a name that stands for several.
func Has(listing []transfer.Snapshot, group, name string) bool {
	number := NumberIn(listing, name)
	return name != "" && slices.ContainsFunc(listing, func(s transfer.Snapshot) bool {
		isMeant := number > 0 && s.Number() == number || number == 0 && s.HasID(name)
		return isMeant && s.Group == group && isOfService(s) && !s.IsIncomplete()
	})
}

func resolve(listing []transfer.Snapshot, group, name string) (anchor, error) {
	number := NumberIn(listing, name)
	if number == 0 {
		s, err := Find(listing, name)
		if err != nil {
			return anchor{}, err
		}
		h := Read(listing, s.Group)
		at := h.last(func(b Backup) bool {
			return slices.ContainsFunc(b.all(), func(other transfer.Snapshot) bool { return other.ID == s.ID })
		})
		return anchor{h[at], s}, nil
	}
	found := slices.DeleteFunc(Read(listing, group), func(b Backup) bool { return b.Number != number })
	switch len(found) {
	case 0:
		return anchor{}, fmt.Errorf("%w backup %d", ErrUnknown, number)
	case 1:
		return anchor{Backup: found[0]}, nil
	}
	return anchor{}, fmt.Errorf("several backups have the number %d; name a snapshot of the one that you mean, such as %.8s or %.8s", number, found[0].all()[0].ID, found[1].all()[0].ID)
}

// Find returns the complete snapshot of a service whose ID has a beginning. It fails with ErrUnknown if there is none.
func Find(listing []transfer.Snapshot, id string) (transfer.Snapshot, error) {
	found := slices.DeleteFunc(slices.Clone(listing), func(s transfer.Snapshot) bool { return id == "" || !s.HasID(id) || !isOfService(s) })
	switch {
	case len(found) == 0:
		return transfer.Snapshot{}, fmt.Errorf("%w snapshot %s", ErrUnknown, id)
	case len(found) > 1:
		return transfer.Snapshot{}, fmt.Errorf("several snapshots begin with %s", id)
	case found[0].IsIncomplete():
		return transfer.Snapshot{}, fmt.Errorf("the snapshot %s lacks files, so no restore takes it; plain restic reads what it has", id)
	}
	return found[0], nil
}

// named takes what the owner has named for the service, or else what goes with the first anchor.
func (from Source) named(h History, anchors []anchor) (Pick, error) {
	service := from.Owner.Service
	for _, a := range anchors {
		if at := h.indexOf(a.Backup); at >= 0 && a.snapshot.Service() == service {
			return Pick{Snapshot: a.snapshot, IsNamed: true, backup: h[at]}, nil
		}
	}
	for _, a := range anchors {
		at := h.indexOf(a.Backup)
		if at < 0 {
			continue
		}
		offered := h[at].Snapshots
		if a.isUnfinished() { // whoever names that gets what it has
			offered = h[at].all()
		}
		if s, exists := lastOf(offered, service); exists {
			return Pick{Snapshot: s, IsNamed: a.snapshot.ID == "", backup: h[at]}, nil
		}
	}
	a := anchors[0]
	b, exists := h.companion(a.Backup, service)
	if !exists {
		return Pick{}, nil
	}
	if a.isUnfinished() && b.Run != a.Run {
		const format = "%s was not finished and lacks service %s, whose last backup before it is %s; choose that one, or restore the services one by one"
		return Pick{}, fmt.Errorf(format, a.Name(), service, b.Name())
	}
	return from.pick(b), from.doubtOfCompanion(h.with(service), b)
}

// companion returns the backup that a service gets with another one, which lacks it and may be in another repository.
func (h History) companion(other Backup, service string) (Backup, bool) {
	// A run has two numbers if another backup came between its nodes.
	if at := h.last(func(b Backup) bool { return b.Run == other.Run && b.has(service) }); at >= 0 {
		return h[at], true
	}
	sharesCounter := other.Number > 0 && len(h) > 0 && h[0].all()[0].Group == other.all()[0].Group
	if !sharesCounter {
		return h.with(service).nearest(other)
	}
	// Two nodes with repositories of their own take one number if their schedules are due together.
	isLater := func(b Backup) bool {
		return b.Number > other.Number || b.Number == other.Number && b.Cluster != other.Cluster
	}
	if end := slices.IndexFunc(h, isLater); end >= 0 {
		h = h[:end]
	}
	h = h.with(service)
	at := Source{Owner: transfer.Owner{Cluster: other.Cluster}}.last(h, anyBackup)
	if at < 0 {
		return Backup{}, false
	}
	return h[at], true
}

// nearest is for a backup of an earlier release, whose nodes each made their own, or of another name of the application.
// It prefers one of the same revision.
func (h History) nearest(other Backup) (Backup, bool) {
	h = slices.DeleteFunc(slices.Clone(h), func(b Backup) bool { return b.Cluster != other.Cluster })
	if len(h) == 0 {
		return Backup{}, false
	}
	revision := other.all()[0].Revision()
	distance := func(b Backup) time.Duration { return b.Time.Sub(other.Time).Abs() }
	differs := func(b Backup) int { return min(max(b.all()[0].Revision()-revision, revision-b.all()[0].Revision()), 1) }
	return slices.MinFunc(h, func(a, b Backup) int { return cmp.Or(differs(a)-differs(b), cmp.Compare(distance(a), distance(b))) }), true
}

func (c *Choice) notef(format string, args ...any) {
	c.Notes = lists.AppendNew(c.Notes, fmt.Sprintf(format, args...))
}

func (c *Choice) noteUnfinished(h History, p Pick) {
	at := h.last(func(b Backup) bool {
		_, hasIt := lastOf(b.Unfinished, p.Service())
		return hasIt && !b.has(p.Service()) && b.Cluster == p.backup.Cluster && b.Number > p.Number() && p.Number() > 0
	})
	if at >= 0 {
		c.notef("%s was not finished, or has lost a snapshot since, so it does not count", h[at].Name())
	}
}

// noteLacks compares the picks with the named backup, or else with the latest of theirs.
func (c *Choice) noteLacks(anchors []anchor) {
	picks := slices.DeleteFunc(slices.Clone(c.Picks), func(p Pick) bool { return p.ID == "" })
	if len(picks) == 0 {
		return
	}
	main := slices.MaxFunc(picks, func(a, b Pick) int { return Compare(a.Snapshot, b.Snapshot) }).backup
	if len(anchors) > 0 {
		main = anchors[0].Backup
	}
	for _, p := range picks {
		switch {
		case p.backup.Run == main.Run:
		case main.Lacks()[p.Service()] == Failed:
			c.notef("service %s has failed in %s, so it gets %s", p.Service(), main.Name(), p.backup.Name())
		default:
			c.notef("service %s is not in %s, so it gets %s", p.Service(), main.Name(), p.backup.Name())
		}
	}
}
