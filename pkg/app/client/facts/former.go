package facts

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A renamed application keeps the snapshots that it has made under a former name. They stay in their repositories, and
// are restored as those of an origin.

// asFormer returns a project with the repositories that it had under a former name.
func (r *Reader) asFormer(p catalog.Project, former string) catalog.Project {
	p.Draft.Group = former
	p.Manifest.Services, p.Services = slices.Clone(p.Manifest.Services), slices.Clone(p.Services)
	for i, s := range p.Services {
		if s.Inherited != nil && r.Catalog.Backups != nil {
			p.Services[i] = s.WithBackupOf(project.Service{Inherited: new(r.Catalog.Backups.For(former))})
		}
	}
	return p
}

// isOfFormer reports whether the origin is the application itself.
func (r *restoration) isOfFormer() bool {
	return slices.Contains(r.Catalog.FormerNames(r.group), r.From)
}

// stranger returns the origin, or "" if the data is the application's own.
func (r *restoration) stranger() string {
	if r.isOfFormer() {
		return ""
	}
	return r.From
}

// formerWithSnapshot returns the former name that has the wanted snapshot, or "" if the present name has it or none has.
func (r *restoration) formerWithSnapshot(ctx context.Context) string {
	formers := r.Catalog.FormerNames(r.group)
	if len(formers) == 0 {
		return ""
	}
	all, err := r.Snapshots(ctx, r.file, r.restored)
	if err != nil { // the restore says what it cannot read
		return ""
	}
	madeBy := func(name string) bool {
		return slices.ContainsFunc(all, func(s Snapshot) bool { return s.Group == name && !s.IsUnfinished })
	}
	if r.Snapshot == "" {
		if madeBy(r.group) {
			return ""
		}
		return lists.First(formers, madeBy)
	}
	isNamed := func(s Snapshot) bool {
		return strings.HasPrefix(s.ID, r.Snapshot) || strconv.Itoa(s.Backup) == r.Snapshot
	}
	return lists.First(all, isNamed).former
}
