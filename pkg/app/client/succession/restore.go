package succession

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file plans `nodectl install --restore`. plan.Recovery has chosen the order of the groups, and their data.

// RestoreFacts are a saved cluster, and what the new one has of it.
type RestoreFacts struct {
	// SavedID and SavedTime are those of the saved cluster.
	SavedID     string
	SavedTime   time.Time
	IsRehearsal bool
	As          string // see RestoreRequest
	// Answering names the places at which the old cluster still responds.
	Answering []string
	Recovery  plan.Recovery
	// Records are the saved ones. Debts are those of the groups that are not back; an empty one ends what was owed before.
	Records, Debts datarecord.Groups
	// OwnDebts has the groups that share places with others, and their Debts without those places.
	OwnDebts     datarecord.Groups
	WithoutDisks []string // mount points

	// The rest is zero until the new cluster exists.

	OwnID string
	// IsInUse says that it has groups or backups, and that this recovery is not known to have started it.
	IsInUse bool
	Journal CommandJournal
	Groups  map[string]GroupState
}

// A GroupState is what the new cluster has of a saved group.
type GroupState struct {
	// IsPending says that no command has recorded the group as back, or as given up.
	IsPending bool
	// HasRevision says that one is in effect.
	HasRevision bool
	// IsRolling says that it may yet be reverted, and IsDeleted that the owner has removed the group.
	IsRolling, IsDeleted bool
	// Owes says that some of its data is owed, according to the records of the nodes, or is still tied to the lost machine.
	Owes bool
	// IsUnrestored says that it was deployed without its data while nothing recorded the debt.
	IsUnrestored bool
	// IsIdle says that it is a config which selects no node.
	IsIdle bool
}

// IsBack reports whether a group needs nothing from the backups. Such a group is never restored.
func (g GroupState) IsBack() bool {
	isDefined := g.HasRevision && !g.IsRolling || g.IsIdle || g.IsDeleted
	return !g.IsPending || isDefined && !g.Owes && !g.IsUnrestored
}

// IsRemoved reports whether the owner has removed the group, or has given it up.
func (g GroupState) IsRemoved() bool { return g.IsBack() && !g.HasRevision }

// MakeRestore returns the plan for a lost cluster.
func MakeRestore(f RestoreFacts) Plan {
	p := Plan{Command: Restore, New: f.Recovery.Node, Domains: f.Recovery.Domains(), Refusal: cmp.Or(f.check(), checkDisks(f.WithoutDisks, f.Records))}
	if p.Refusal != nil {
		return p
	}
	p.add(Step{Action: StartCluster}, Step{Action: TakeContext})
	p.owe(f.Loss(), f.Debts, f.WithoutDisks)
	for _, g := range f.Recovery.Groups {
		if len(g.LostDebts) > 0 && !g.IsBack {
			p.add(Step{Action: Owe, Debts: datarecord.Groups{g.Name: g.LostDebts}})
		}
	}
	if f.Journal.Revision == 0 {
		p.add(Step{Action: WriteJournal})
	}
	if f.IsRehearsal {
		p.add(Step{Action: Confine})
	}
	if !f.Journal.HasBase {
		p.add(Step{Action: RestoreBase})
	}
	var held, checks, backups []Step
	for at, g := range f.Recovery.Groups {
		if state, isKnown := f.Groups[g.Name]; isKnown && state.IsRemoved() {
			continue
		}
		isLater := func(name string) bool { return slices.Index(f.Recovery.Groups, f.Recovery.Find(name)) >= at }
		needs := slices.DeleteFunc(slices.Clone(g.Awaits), isLater)
		// A proxy that has failed does not keep data away. But one that was never stored would start with the default settings.
		needsProxy := len(g.Revision.Routes) > 0
		step := Step{Action: RestoreGroup, Group: g.Name, Obstacle: g.Obstacle, Needs: needs, NeedsProxy: needsProxy}
		if own, isShared := f.OwnDebts[g.Name]; isShared {
			step.Loss, step.Debts = f.Loss(), datarecord.Groups{g.Name: own.WithoutDisks(f.WithoutDisks)}
		}
		p.add(step)
		if len(g.Held) > 0 {
			held = append(held, Step{Action: StartHeld, Group: g.Name, Needs: g.Awaits, NeedsProxy: needsProxy})
		}
		checks = append(checks, Step{Action: CheckSites, Group: g.Name})
		if g.IsApplication() && !g.IsIdle && g.Name != project.ProxyGroup && !f.IsRehearsal {
			checks = append(checks, Step{Action: FindDueJobs, Group: g.Name, DataTime: cmp.Or(g.Oldest(), f.SavedTime)})
			backups = append(backups, Step{Action: BackUp, Group: g.Name})
		}
	}
	p.add(slices.Concat(held, []Step{{Action: RestoreNotifications}, {Action: RestoreFollowing}}, checks, backups)...)
	return p
}

// Unrestored returns the obstacle of a group that IsUnrestored. It may have new writes, which only the owner can give up.
func Unrestored(group string) string {
	return fmt.Sprintf("it was deployed without its data; 'appctl restore -p %s' replaces what it has now, and --empty-volumes %[1]s keeps that", group)
}

// Loss returns the ID of the cluster with which the recovery began.
func (f RestoreFacts) Loss() string { return cmp.Or(f.Journal.Cluster, f.SavedID) }

// check refuses a second cluster that runs the same jobs and writes to the same destination. It also refuses a new cluster
// that has a life of its own, or that is the recovery of another.
func (f RestoreFacts) check() error {
	j := f.Journal
	switch {
	case len(f.Answering) > 0 && !f.IsRehearsal:
		return fmt.Errorf("the old cluster still answers on %s; switch that off first, or use 'nodectl replace' to replace one of its servers, "+
			"or add --rehearse to prove the recovery on a spare server", english.WordSeries(f.Answering, "and"))
	case j.Revision == 0 && f.IsInUse:
		return errors.New("this cluster has applications or backups of its own, and a recovery needs a new one; take another server or, " + afresh)
	case j.Revision == 0:
		return nil
	case f.SavedID != j.Cluster && f.SavedID != f.OwnID:
		return fmt.Errorf("this cluster is the recovery of another saved cluster; go on with that by --snapshot %.8s", j.Snapshot)
	}
	return j.checkKind(f.IsRehearsal, f.As)
}

// checkKind keeps a recovery what it was at its start.
func (j CommandJournal) checkKind(isRehearsal bool, as string) error {
	switch {
	case j.As == "" && as != "":
		return errors.New("it has begun to replace all lost nodes; leave --as out or, " + afresh)
	case j.As != as:
		return fmt.Errorf("it has begun the recovery with --as %s; give that option again or, %s", j.As, afresh)
	case j.IsRehearsal && !isRehearsal:
		return errors.New("it has begun a rehearsal, which cannot become the real recovery; add --rehearse or, " + afresh)
	case !j.IsRehearsal && isRehearsal:
		return errors.New("it has begun the real recovery; leave --rehearse out or, " + afresh)
	}
	return nil
}

// Batches divides the owner's saved entries into transactions. It refuses a key of the cluster's own, which could admit
// nodes or run containers: whoever can write to the destination may have added it.
func Batches(entries []savedcluster.Entry) (all [][]savedcluster.Entry, err error) {
	const maxOps, maxBytes = 100, 512 << 10 // below the store's limits
	bytes := 0
	for _, e := range entries {
		if strings.HasPrefix(string(e.Key), layout.Reserved) {
			return nil, fmt.Errorf("the saved cluster has the key %.200q, which is the cluster's own", e.Key)
		}
		size := len(e.Key) + len(e.Value)
		if len(all) == 0 || len(all[len(all)-1]) == maxOps || bytes+size > maxBytes {
			all, bytes = append(all, nil), 0
		}
		all[len(all)-1] = append(all[len(all)-1], e)
		bytes += size
	}
	return all, nil
}

// HeldServices returns the services of a group that are stopped only because they have waited for a later group.
func HeldServices(g *plan.GroupRecovery, stopped []string) []string {
	return slices.DeleteFunc(slices.Clone(stopped), func(name string) bool {
		return !slices.Contains(g.Held, name) || slices.Contains(g.Revision.Stopped, name)
	})
}
