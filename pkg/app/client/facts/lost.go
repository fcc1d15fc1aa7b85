package facts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Succession is a lost node and the node that takes its place, with the labels that it will have. The cluster may have
// neither. It reads only the Catalog, so a replica's copy without a quorum is enough.
type Succession struct {
	Catalog         *catalog.Catalog
	Lost, Successor registry.Node
}

// Groups names the groups that the lost node has had, or whose data has come to the successor.
func (s Succession) Groups() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Catalog.Groups)), func(name string) bool {
		r := s.Catalog.InEffect(name)
		if len(r.Services) == 0 {
			return r.Digest == "" || !r.Selector.Matches(records.WithFacts(s.Lost).Labels)
		}
		return !slices.ContainsFunc(r.Services, func(p project.Placement) bool {
			return s.isLost(p.DataNode) || runsOn(r, p, s.Lost) || s.wasBrought(name) && runsOn(r, p, s.Successor)
		})
	})
}

// wasBrought reports whether the last good revision of a group, or the one before, has needed the lost node.
func (s Succession) wasBrought(name string) bool {
	stable := s.Catalog.Rollouts[name].Stable
	previous, _ := s.Catalog.Groups[name].Find(stable.Number - 1) // the first revision has none
	return slices.ContainsFunc([]rollout.Revision{stable, previous}, func(r rollout.Revision) bool {
		return slices.ContainsFunc(r.Services, func(p project.Placement) bool { return s.isLost(p.DataNode) || runsOn(r, p, s.Lost) })
	})
}

func runsOn(r rollout.Revision, p project.Placement, n registry.Node) bool {
	labels := records.WithFacts(n).Labels
	return r.Selector.Matches(labels) && p.Matches(labels)
}

// isLost also holds while the lost node's lease has not ended, and never for a successor of the same name.
func (s Succession) isLost(dataNode project.DataNode) bool {
	present, exists := s.Catalog.Nodes[dataNode.Node]
	isOfSuccessor := exists && present.ID != s.Lost.ID && s.Catalog.DataNodeNamed(dataNode.Node) == dataNode
	return dataNode.Node == s.Lost.Name && !isOfSuccessor
}

// Stranded describes an application of Groups.
func (s Succession) Stranded(ctx context.Context, name string) (plan.Stranded, error) {
	a := plan.Stranded{Name: name}
	p, err := s.Catalog.Current(ctx, name)
	if err != nil {
		return a, err
	}
	reports, err := s.Catalog.Reports(ctx, name)
	if err != nil {
		return a, fmt.Errorf("cannot tell which data has backups: %w", err)
	}
	a.Deployed = s.lastDeploy(ctx, name)
	for _, service := range p.Services {
		one := s.describe(p, service)
		for _, r := range reports { // the report on a job's data comes after the report on its runs
			if r.Service == service.Name && one.IsLost {
				one.HasBackups, one.LastGood, one.Unsaved = r.Kind == "backup", r.LastGood, r.Unsaved
			}
		}
		files, err := s.writtenFiles(ctx, p, service)
		if err != nil {
			return a, fmt.Errorf("cannot tell whether service %s has data: %w", service.Name, err)
		}
		one = files.Of(one)
		one.Places = plan.LostPlaces(service, s.recordOf(name, service.Name))
		a.Services = append(a.Services, one)
	}
	return a, nil
}

// recordOf returns what the lost node has last published of a service. A successor with its name replaces that, and
// the debt that an earlier command has stored then has the mount points.
func (s Succession) recordOf(name, service string) datarecord.Service {
	if debt, isOwed := s.Catalog.Unpaid(name)[service]; isOwed {
		return debt
	}
	return s.Catalog.Places[s.Lost.Name][name][service]
}

// lastDeploy returns the time of the last deploy or automatic update that is in effect.
func (s Succession) lastDeploy(ctx context.Context, name string) (at time.Time) {
	for _, r := range s.standing(name) {
		if verb := plan.Verb(s.Catalog.CauseOf(ctx, name, r).Verb); verb == "" || verb == plan.Deploy || verb == plan.AutoUpdate {
			at = r.Time
		}
	}
	return at
}

// standing returns the revisions of a group that have not been reverted, oldest first.
func (s Succession) standing(name string) []rollout.Revision {
	return slices.DeleteFunc(slices.Clone(s.Catalog.Groups[name].Revisions), func(r rollout.Revision) bool {
		return !s.Catalog.WasDone(name, r) && !r.Is(s.Catalog.InEffect(name))
	})
}

// writtenFiles is for a service whose only data can be in the project's files. Such a service has no data node.
func (s Succession) writtenFiles(ctx context.Context, p catalog.Project, service project.Service) (w plan.WrittenFiles, err error) {
	if len(service.Data) > 0 {
		return w, nil
	}
	name, loss := p.Draft.Group, cmp.Or(s.Lost.ID, s.Lost.Name)
	w.IsPaid = slices.Contains(datarecord.Paid(name, loss, s.Catalog.Places), service.Name)
	w.IsOwed = s.Catalog.Unpaid(name)[service.Name].Loss == loss
	namesake, exists := s.Catalog.Nodes[s.Lost.Name]
	hasNamesake := exists && namesake.ID != s.Lost.ID
	survivors := s.survivorsFor(p.Draft.Revision, p.Entry(service.Name).Placement)
	if w.IsOwed || !hasNamesake && len(survivors) == 0 {
		for _, place := range s.recordOf(name, service.Name).Places {
			if slices.Contains(service.WritableFiles(), place.Name) {
				w.Recorded = append(w.Recorded, place.Name)
			}
		}
	}
	last, err := s.Catalog.BackupOfFiles(ctx, name, service)
	if err != nil || last.Node != s.Lost.Name {
		return w, err
	}
	isOfNamesake := hasNamesake && last.Snapshot.After(namesake.Joined)
	hasLeft := slices.ContainsFunc(s.standing(name), func(r rollout.Revision) bool {
		cause := s.Catalog.CauseOf(ctx, name, r)
		places := slices.Contains([]plan.Verb{plan.Restore, plan.Resettle, plan.Move}, plan.Verb(cause.Verb))
		return places && slices.Contains(cause.Services, service.Name) && r.Time.After(last.Snapshot)
	})
	w.Saved, w.SeemsPlaced = last.Snapshot, isOfNamesake || hasLeft
	return w, nil
}

// survivorsFor returns the nodes of a service, without the lost one.
func (s Succession) survivorsFor(r rollout.Revision, p project.Placement) []string {
	return slices.DeleteFunc(s.Catalog.NodesFor(r.Selector, p), func(node string) bool { return s.Catalog.Nodes[node].ID == s.Lost.ID })
}

func (s Succession) describe(p catalog.Project, service project.Service) plan.StrandedService {
	r, placement := p.Draft.Revision, p.Entry(service.Name).Placement
	others := s.survivorsFor(r, placement)
	hasOneDataNode := len(service.Data) > 0 && !service.PerNode
	ranThere := runsOn(r, placement, s.Lost)
	one := plan.StrandedService{
		Member: service.Member(p.Draft.Group), IsLost: hasOneDataNode && s.isLost(placement.DataNode),
		HasNoNode:  ranThere && len(others) == 0 && !runsOn(r, placement, s.Successor),
		WasPerNode: ranThere && len(service.Data) > 0 && service.PerNode && p.Draft.Group != project.ProxyGroup, // which orders new certificates
	}
	if b := service.Tasks().Backup; b != nil && b.IsInDirectory() {
		one.Directory = project.Redact(b.Repository, service.Hidden)
	}
	one.HasSurvived = hasOneDataNode && !one.IsLost
	if one.WasPerNode && len(others) == 0 {
		one.Unsaved = service.Data
	}
	return one
}
