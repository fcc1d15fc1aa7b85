package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/internal/rewind"
	"github.com/corebox-os/corebox/pkg/app/client/internal/view"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file chooses the nodes and the revision of a restore. snapshots.go chooses its snapshots, and definitions.go what
// runs on their data. See docs/adr/0153-restores.md.

// A restoration is a restore, or its undoing, whose wanted state is being drafted.
type restoration struct {
	*Reader
	plan.RestoreOptions
	change  *Change
	group   string
	file    catalog.Draft // from the operator's files; without a text if the revision in effect is the basis
	project catalog.Project
	to      string // empty for the nodes where the services belong
	// restored are the services that get data. isWhole says that no other service has backups.
	restored []string
	isWhole  bool
	known    rewind.Known
	skips    []string // the migrations that do not run
	// origin is the application of the option From. Its data nodes are the nodes that read its repositories. See origin.go.
	origin catalog.Project
	// copyOf is the application that this one becomes a copy of, if any.
	copyOf string
}

// SourceOfRestore drafts the revision that a restore or a list of snapshots begins with. It has no text if that is the revision in effect.
func (r *Reader) SourceOfRestore(ctx context.Context, i plan.Intent) (catalog.Draft, error) {
	hasIt := r.Catalog.InEffect(i.Application).Digest != ""
	if len(i.Source.Files) == 0 || hasIt && i.Restore.OnlyIfGone {
		if len(i.Source.EnvFiles)+len(i.Source.Profiles) > 0 {
			r.Warn("the variables and profiles of the revision in effect apply; to change them, deploy first")
		}
		return catalog.Draft{Group: i.Application}, nil
	}
	i.Source.KeepsGone = true
	i.Node = "" // that is where the data goes, also if the project places its services
	return r.readSource(ctx, i)
}

// WantRestore wants some services with the data of an earlier time, and with the definitions that wrote it.
func (r *Reader) WantRestore(ctx context.Context, c *Change, file catalog.Draft) error {
	i := c.Intent
	c.Requests = map[string]transfer.Request{}
	c.Proved = map[string]transfer.Snapshot{}
	restore := &restoration{Reader: r, RestoreOptions: i.Restore, change: c, group: file.Group, file: file, to: i.Node, restored: i.Services}
	if i.Verb == plan.Undo {
		return restore.wantUndo(ctx)
	}
	if restore.From == "" {
		restore.From = restore.formerWithSnapshot(ctx)
		c.Intent.Restore.From = restore.From
	}
	if restore.From != "" {
		return restore.wantCopy(ctx)
	}
	err := restore.want(ctx)
	if errors.Is(err, view.ErrNoConnection) {
		return fmt.Errorf("%w; if that node is lost, choose another with --to NODE", err)
	}
	if errors.Is(err, errUnlisted) && file.Text == nil {
		return fmt.Errorf("%w; that was with the deployed backup settings, and %s takes those of your Compose file", err, restore.choice().OptionForFile())
	}
	return err
}

func (r *restoration) notef(format string, args ...any) {
	r.change.notef("%s: %s", r.group, fmt.Sprintf(format, args...))
}

// choice decides on the refusals.
func (r *restoration) choice() plan.RestoreChoice {
	return plan.RestoreChoice{
		RestoreOptions: r.RestoreOptions, Words: r.Catalog.Words, Application: r.group,
		Services: r.change.Intent.Services, To: r.to, HasFile: r.file.Text != nil,
	}
}

func (r *restoration) overrides() project.Consents { return r.change.Intent.Overrides }

func (r *restoration) want(ctx context.Context) (err error) {
	if err := r.choice().CheckOptions(r.Catalog.InEffect(r.group).Digest != ""); err != nil {
		return err
	}
	if err := r.findPastWriters(ctx, r.file, r.restored, r.to); err != nil {
		return err
	}
	r.project, r.restored, err = r.withBackups(ctx, r.file, r.restored)
	if err != nil {
		return err
	}
	if err := r.chooseNodes(ctx); err != nil {
		return err
	}
	r.isWhole = len(r.restored) == len(r.project.WithBackups())
	var sources []source
	err = r.withImageOfRestic(ctx, func(ctx context.Context) (err error) {
		sources, err = r.chooseSnapshots(ctx)
		return err
	})
	if err != nil {
		return err
	}
	r.known = slices.Concat(r.project.Services, r.Catalog.PastServices(ctx, r.group))
	for _, from := range sources {
		from.findFiles(r.known)
	}
	if err := r.chooseDefinitions(ctx, sources); err != nil {
		return err
	}
	if err := r.completeWith(ctx, sources); err != nil {
		return err
	}
	r.noteVariables(sources)
	r.warnOfNewerData(sources[0])
	return r.requestFetches(ctx, sources)
}

// completeWith is complete for data that comes from snapshots.
func (r *restoration) completeWith(ctx context.Context, sources []source) error {
	for _, from := range r.inOrderOfFetching(sources) {
		r.change.Arrivals = append(r.change.Arrivals, plan.Arrival{Service: from.service, Origin: "the " + DescribeSnapshot(from.Snapshot) + r.ofOrigin(), CopyOf: r.stranger()})
		if from.written != nil && r.stranger() == "" { // a copy is confined, and no other server knows it
			r.change.addReplication(from.service, from.written.Replication)
		}
		saved, _ := from.recorded(from.Service()) // without a definition, nothing is known
		if at := r.project.Index(from.service); at >= 0 {
			if err := plan.CheckRedisLoads(saved, r.project.Services[at]); err != nil {
				return err
			}
		}
	}
	return r.complete(ctx, fmt.Sprintf("snapshot %.8s%s", sources[0].ID, r.ofOrigin()), sources...)
}

// warnOfNewerData is for a restore of only some services. Rows may then name files that are gone, or the reverse.
func (r *restoration) warnOfNewerData(from source) {
	isArriving := func(name string) bool { return slices.Contains(r.arriving(), name) }
	others := slices.DeleteFunc(r.project.WithBackups(), isArriving)
	if r.isWhole || len(others) == 0 || r.Catalog.InEffect(r.group).Digest == "" {
		return
	}
	whole := r.Catalog.Words.Quote("restore", r.group, "--snapshot", fmt.Sprintf("%.8s", from.ID))
	r.warnf("%s: the data of %s stays as it is now, and may not fit the restored data; %s restores all services", r.group, strings.Join(others, ", "), whole)
}

// inOrderOfFetching puts the named snapshot first, and then the newest. Data that several have is taken from the first.
func (r *restoration) inOrderOfFetching(sources []source) []source {
	sources = slices.Clone(sources)
	unnamed := sources
	if r.Snapshot != "" {
		unnamed = sources[1:]
	}
	slices.SortStableFunc(unnamed, func(a, b source) int { return backupset.Compare(b.Snapshot, a.Snapshot) })
	return sources
}

func (r *restoration) requestFetches(ctx context.Context, sources []source) error {
	for _, from := range sources {
		s := r.project.Services[r.project.Index(from.service)]
		if err := r.choice().CheckHasBackups(s); err != nil {
			return err
		}
		if r.From != "" {
			s = r.withRepositoryOfOrigin(s, from)
		} else {
			s = from.withCommands(s)
		}
		if err := r.choice().CheckCommands(s.Name, r.known.HasCommandsOf(s)); err != nil {
			return err
		}
		services, err := r.Catalog.WithAccess(ctx, r.owner(), []project.Service{s})
		if err != nil {
			return err
		}
		r.change.Requests[s.Name] = transfer.Request{
			Verb: transfer.Fetch, Services: services, Snapshot: from.ID, Listed: from.listed, From: r.stranger(),
			LoadTimeout: r.LoadTimeout, AcceptsGaps: r.AcceptsGaps, IsNamed: from.isNamed,
		}
	}
	return nil
}

// withImageOfRestic lets the nodes get that image before a revision has it, if no registry has it either.
func (r *restoration) withImageOfRestic(ctx context.Context, use func(context.Context) error) error {
	isBuilt := func(s project.Service) bool { return len(catalog.BlobsOf(s.OnlyRepository())) > 0 }
	if !slices.ContainsFunc(r.project.Only(r.restored), isBuilt) {
		return use(ctx)
	}
	return r.Cluster.WithImages(ctx, r.Catalog, r.project, r.restored, use)
}

// arriving returns the services that get all their data from the restore: the restored services, and the services that share their data.
func (r *restoration) arriving() []string {
	return project.NamesOf(lists.Filter(r.project.Services, func(s project.Service) bool {
		return slices.Contains(r.restored, s.Name) || len(s.Data) > 0 && len(r.project.Uncovered(s.Name, r.restored)) == 0
	}))
}

// complete makes the project the wanted state. origin names the restored data in the history.
func (r *restoration) complete(ctx context.Context, origin string, sources ...source) error {
	d, displaced := &r.project.Draft, r.Catalog.InEffect(r.group).Number
	d.Skips = r.skips
	d.GoesBack = r.file.Text == nil
	d.Cause = project.Cause{Verb: string(plan.Restore), Services: r.restored, Displaced: displaced, CopyOf: r.copyOf, Sources: map[string]string{}}
	var bytes int64
	for _, from := range sources {
		d.Cause.Sources[from.service] = cmp.Or(from.Original, from.ID) // a trial gives it another ID
		bytes += from.Bytes()
	}
	d.Patience = cmp.Or(r.Timeout, plan.TimeForRestore(d.Revision, r.project.Services, bytes))
	d.Note = "restore " + strings.Join(r.restored, ", ") + " from " + origin
	if displaced != 0 {
		d.Note += fmt.Sprint(", in place of revision ", displaced)
	}
	err := r.wantArrivals(ctx, r.change, r.project, r.arriving())
	r.project = r.change.Project
	return err
}

// chooseNodes gives the services their data nodes, so that each repository is read where it will be used.
func (r *restoration) chooseNodes(ctx context.Context) error {
	if r.to != "" {
		if err := r.moveTo(r.to); err != nil {
			return err
		}
	}
	for _, e := range r.project.Entries(r.restored) {
		if err := r.choice().CheckDataNode(e, r.Catalog.IsLost(e.DataNode)); err != nil {
			return err
		}
	}
	d := r.project.Draft
	d.Consents = r.overrides()
	d.Consents.Arriving = r.arriving()
	placed, err := r.Catalog.Place(ctx, d)
	if err != nil && r.to == "" && len(r.Catalog.Nodes) > 1 && r.Catalog.InEffect(r.group).Digest == "" {
		return fmt.Errorf("cannot choose nodes for the services; --to NODE chooses the node for their data: %w", err)
	}
	if err != nil {
		return err
	}
	r.project, err = r.Catalog.ProjectOf(ctx, placed)
	return err
}

// moveTo takes along the services that must be beside the restored services, and the services without data that have no node left.
func (r *restoration) moveTo(node string) (err error) {
	p, names := &r.project, r.restored
	isOnOneNode := !p.Draft.Selector.Matches(r.Catalog.Nodes[node].Labels) // Pin takes such a project along as a whole, or refuses
	for count := 0; count < len(names); {
		count = len(names)
		names, err = p.WithSharers(names, r.overrides().SplitData...)
		if err != nil {
			return err
		}
		for _, s := range p.Services {
			nodes := r.Catalog.NodesFor(p.Draft.Selector, p.Entry(s.Name).Placement)
			isStranded := len(s.Data) == 0 && !slices.ContainsFunc(nodes, func(name string) bool { return !r.Catalog.IsLost(r.Catalog.DataNodeNamed(name)) })
			isGivenUp := slices.Contains(r.overrides().EmptyVolumes, s.Name) && r.Catalog.IsLost(p.Entry(s.Name).DataNode) && len(nodes) == 0
			isTied := slices.ContainsFunc(p.Only(names), func(moved project.Service) bool {
				return s.Beside[moved.Name] != "" || moved.Beside[s.Name] != "" && !slices.Contains(nodes, node)
			})
			if (isStranded || isGivenUp || isTied || isOnOneNode) && !s.PerNode && !slices.Contains(names, s.Name) {
				names = append(names, s.Name)
			}
		}
	}
	for _, name := range r.restorable() {
		if slices.Contains(names, name) && r.Catalog.IsLost(p.Entry(name).DataNode) && !slices.Contains(slices.Concat(r.restored, r.overrides().EmptyVolumes), name) {
			r.restored = append(r.restored, name)
		}
	}
	if err := r.Catalog.Pin(p, names, node); err != nil {
		return err
	}
	r.notef("on %s: %s", node, strings.Join(names, ", "))
	return nil
}
