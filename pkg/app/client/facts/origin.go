package facts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/internal/rewind"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A copy is a restore from the snapshots of another application, its origin. Only the data comes from there: no definition
// goes back, and the migrations run on that data as in a deploy. The origin's repositories and records are only read.

// owner names the application whose snapshots are restored.
func (r *restoration) owner() string { return cmp.Or(r.From, r.group) }

// saved returns that application, with the nodes that read its repositories as its data nodes.
func (r *restoration) saved() catalog.Project {
	if r.From != "" {
		return r.origin
	}
	return r.project
}

// ofOrigin continues the name of a snapshot.
func (r *restoration) ofOrigin() string {
	if r.From == "" {
		return ""
	}
	return " of " + r.From
}

// restorable names the services that can get data from the owner's backups. The application itself need have none.
func (r *restoration) restorable() []string {
	return project.NamesOf(lists.Filter(r.project.Services, func(s project.Service) bool {
		return len(s.Data) > 0 && !s.PerNode && slices.Contains(r.saved().WithBackups(), s.Name)
	}))
}

func (r *restoration) wantCopy(ctx context.Context) (err error) {
	if err := r.readBoth(ctx); err != nil {
		return err
	}
	r.restored, err = r.choice().Copied(r.restorable())
	if err != nil {
		return err
	}
	r.chooseConfinement(ctx)
	if err := r.chooseNodes(ctx); err != nil {
		return err
	}
	if err := r.checkApart(ctx); err != nil {
		return err
	}
	r.chooseReaders()
	sources, err := r.chooseSnapshots(ctx)
	if err != nil {
		return err
	}
	r.known = slices.Concat(r.project.Services, r.Catalog.PastServices(ctx, r.From))
	if err := r.completeWith(ctx, sources); err != nil {
		return err
	}
	r.noteDifferences(sources)
	return r.requestFetches(ctx, sources)
}

// chooseConfinement makes no copy of an application that gets its own data back, or that takes over from a removed one.
func (r *restoration) chooseConfinement(ctx context.Context) {
	getsOwnData := r.Catalog.OriginOf(ctx, r.From) == r.group || r.isOfFormer()
	takesOver := r.Catalog.IsRemoved(r.From) && !r.Catalog.IsConfinedAt(ctx, r.From, r.Catalog.BeforeRemoval(r.From))
	if !getsOwnData && !takesOver {
		r.copyOf, r.project.Draft.Confinement = r.From, catalog.Confine
	}
}

func (r *restoration) readBoth(ctx context.Context) (err error) {
	if err := registry.CheckName(r.From); err != nil {
		return fmt.Errorf("--from takes the name of an application: %w", err)
	}
	if err := r.choice().CheckOrigin(); err != nil {
		return err
	}
	r.project, err = r.projectOrCurrent(ctx, r.file)
	if err != nil {
		return err
	}
	if r.isOfFormer() {
		r.origin = r.asFormer(r.project, r.From)
		return nil
	}
	if r.Catalog.InEffect(r.From).Digest != "" || r.Catalog.Backups == nil {
		r.origin, err = r.Catalog.Current(ctx, r.From)
		return err
	}
	// The cluster's destination may have the backups of an application that was removed, or that runs in another cluster.
	r.origin = catalog.Project{Draft: catalog.Draft{Group: r.From}}
	for _, s := range r.project.Services {
		r.origin.Manifest.Services = append(r.origin.Manifest.Services, project.Entry{Placement: project.Placement{Name: s.Name}})
		r.origin.Services = append(r.origin.Services, s.WithBackupOf(project.Service{Inherited: new(r.Catalog.Backups.For(r.From))}))
	}
	return nil
}

func (r *restoration) checkApart(ctx context.Context) error {
	if r.isOfFormer() {
		return nil
	}
	revision := r.Catalog.InEffect(r.From)
	isRemoved := revision.Digest == ""
	if isRemoved { // its data has stayed
		revision = r.Catalog.BeforeRemoval(r.From)
	}
	origin, err := r.Catalog.StateAt(ctx, r.From, revision)
	if err != nil {
		return err
	}
	wanted, err := r.Catalog.StateOf(ctx, r.project.Draft)
	if err != nil {
		return err
	}
	return r.choice().CheckApart(wanted, origin, isRemoved)
}

// chooseReaders prefers a node that may know the origin's passwords anyway. A directory has to be on the node that gets the data.
func (r *restoration) chooseReaders() {
	var strangers []string
	for _, e := range r.project.Entries(r.restored) {
		node, at := e.DataNode.Node, r.origin.Index(e.Name)
		theirs := &r.origin.Manifest.Services[at]
		if theirs.DataNode.Node != node && !r.Catalog.Nodes[node].Replica && !slices.Contains(strangers, node) {
			strangers = append(strangers, node)
		}
		if !r.origin.Services[at].Tasks().Backup.IsInDirectory() {
			node = r.readerOf(*theirs)
		}
		theirs.DataNode.Node = node
	}
	if len(strangers) > 0 {
		r.warnf("%s: the password of the backups of %s goes to %s for the download, so whoever controls that node can read them all", r.group, r.From, strings.Join(strangers, ", "))
	}
}

// withRepositoryOfOrigin returns a service for the request of its data. Its own restore command has precedence, because
// that names its own user and database.
func (r *restoration) withRepositoryOfOrigin(s project.Service, from source) project.Service {
	theirs := from.withCommands(r.origin.Services[r.origin.Index(s.Name)])
	backup := *theirs.Tasks().Backup
	backup.Image = new(theirs.Restic())
	if dump, restore := rewind.CommandsOf(s); len(restore) > 0 {
		backup.Dump, backup.Restore = dump, restore
	}
	s.Hidden = slices.Concat(s.Hidden, theirs.Hidden)
	s.DeclaredTasks.Backup = &backup
	return s
}
