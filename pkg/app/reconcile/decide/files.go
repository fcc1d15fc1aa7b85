package decide

import (
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A mount that a service can write to follows the project only until the service has written to it. From then on the
// project can edit only the mount's files that the service has left alone. Any other change needs a decision for the
// mount as a whole, because a file that is added beside a database can ruin it as well as a file that replaces it.

// Treatments returns what a delivery does to each writable mount, by its source.
func Treatments(f *state.Facts) map[string]state.Treatment {
	p, all := newPlanner(f), map[string]state.Treatment{}
	for _, m := range f.Files {
		all[m.Source] = p.files.treat(m)
	}
	return all
}

// A fileGuard keeps the project's files from overwriting what a service has written.
type fileGuard struct {
	facts    *state.Facts
	record   *state.Record
	request  *request
	report   *report
	arrivals *arrivalFinder
}

func (g *fileGuard) treat(m state.FileMount) state.Treatment {
	if !m.IsWritten {
		return state.Update
	}
	for _, name := range m.Services { // one service's consent counts for all services that share the mount
		switch s, _ := g.request.Find(name); {
		case s.Consent.ReplaceFiles:
			return state.Update
		case g.receives(s, m):
			return state.Receive
		case s.Consent.KeepFiles:
			return state.Withhold
		}
	}
	if m.CanMerge {
		return state.Merge
	}
	if g.request.Purpose != spec.Trial && m.CanTakeBack {
		return state.Update
	}
	if !m.IsKnown { // an operator has copied it from another node
		return state.Accept
	}
	return state.Leave
}

// receives reports whether a relative mount of a service gets its content from a move or a restore.
func (g *fileGuard) receives(s spec.Service, m state.FileMount) bool {
	return slices.ContainsFunc(s.VolumeEntries(), func(entry spec.VolumeEntry) bool {
		mount, _ := s.MountAt(path.Clean(entry.Target)) // which may be an adopted directory
		return entry.Source == spec.FilesPrefix+m.Source && g.arrivals.arrives(s, mount.MountedPlace)
	})
}

// outdatedFiles returns the writable mounts of a service that differ from the project.
func (g *fileGuard) outdatedFiles(s spec.Service) []state.FileMount {
	return state.Without(g.facts.Files, func(m state.FileMount) bool {
		return !slices.Contains(m.Services, s.Name) || len(m.Changed)+len(m.Dropped) == 0
	})
}

// changesWritableFiles reports whether a delivery writes to a mount that the service may be writing to.
func (g *fileGuard) changesWritableFiles(s spec.Service) bool {
	if s.DefinitionID != "" && g.record.KeptDefinitions[s.Name] == s.DefinitionID && !s.Changed { // the kept definition has its files, and the facts are about the requested files
		return false
	}
	return slices.ContainsFunc(g.outdatedFiles(s), func(m state.FileMount) bool { return g.treat(m) == state.Update || g.treat(m) == state.Merge })
}

func (g *fileGuard) check(s spec.Service) {
	for _, m := range g.outdatedFiles(s) {
		source := spec.DescribeShipped(m.Source)
		switch treatment := g.treat(m); {
		case treatment == state.Update, treatment == state.Merge && len(m.Dropped) == 0:
		case len(m.Changed) == 0, treatment == state.Merge:
			g.report.warnf(s.Name, "has data in %s, so nothing there is deleted, although the project no longer has %s; to follow the project, deploy with --replace-files %s",
				source, describeFiles(m.Dropped), s.Name)
		case treatment != state.Leave:
			g.warnOfWithheld(s, m, m.Changed)
		default:
			overwritten := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Changed, m.Withheld))))
			g.report.refusef(s.Name, "has written to %s, and the project now differs in %s; keep what the node has with --keep-files %s, or overwrite it with --replace-files %[3]s",
				source, describeFiles(overwritten), s.Name)
		}
	}
	for _, m := range g.facts.Files {
		g.checkUndelivered(s, m)
	}
	if edited := g.facts.Edited[s.Name]; len(edited) > 0 {
		g.report.warnf(s.Name, "mounts %s, which somebody has changed or deleted below %s; to get the project's again, delete the node's and then the container",
			describeFiles(edited), g.facts.Local.Path(project.FilesDir))
	}
}

func (g *fileGuard) warnOfWithheld(s spec.Service, m state.FileMount, names []string) {
	g.report.warnf(s.Name, "keeps %s as it is on the node, and does not get the project's %s; to overwrite what the node has, deploy with --replace-files %s",
		spec.DescribeShipped(m.Source), describeFiles(names), s.Name)
}

// checkUndelivered names what does not reach a service although the files that it gets have not changed.
func (g *fileGuard) checkUndelivered(s spec.Service, m state.FileMount) {
	hasFiles := slices.Contains(m.Services, s.Name)
	hadFiles := slices.ContainsFunc(g.facts.Definition(s.Name).Files, func(f project.File) bool { return f.Path == m.Source })
	if hadFiles && !hasFiles && m.CededAs != "" && len(m.Dropped) > 0 {
		g.report.warnf(s.Name, "keeps %s on the node as its data, although the project no longer has that; delete files there with 'appctl exec -p %s %s rm FILE'",
			spec.DescribeShipped(m.Source), g.facts.Local.Group, s.Name)
	}
	isSeed := func(name string) bool { return name == m.Source || project.IsDatabaseFile(name) } // of a file that the service writes
	edits := state.Without(m.Withheld, isSeed)
	isNamed := len(m.Changed) > 0 && g.treat(m) != state.Merge
	if hasFiles && len(edits) > 0 && !isNamed && g.treat(m) != state.Update {
		g.warnOfWithheld(s, m, edits)
	}
}

// noteCeded makes a mount stay its service's, also if the project gets files for it again.
func (g *fileGuard) noteCeded() {
	for _, m := range g.facts.Files {
		if m.CededAs != "" {
			g.record.Cede(m.CededAs)
		}
	}
}

func describeFiles(names []string) string {
	const most = 3
	return series.Brief(lists.Map(names, spec.DescribeShipped), most, ", ")
}
