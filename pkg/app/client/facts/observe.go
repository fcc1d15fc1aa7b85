package facts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Observe adds to a Change what the store, the judge and the nodes know. It fails if the store has not given all of that.
func (r *Reader) Observe(ctx context.Context, c *Change) (err error) {
	if err := r.ReadStates(ctx, c); err != nil {
		return err
	}
	if len(c.Now.Services)+len(c.Wanted.Services) == 0 { // a config for nodes
		if c.IsRevision {
			c.Lockouts, c.LostNodeFiles = r.Catalog.NewLockouts(ctx, c.Project.Draft), r.Catalog.LostNodeFiles(ctx, c.Project.Draft)
			err = r.previewConfig(ctx, c)
		}
		return cmp.Or(r.Catalog.Err(), err)
	}
	health := make(chan error, 1)
	go func() { health <- r.readHealth(ctx, c) }() // which sets other facts than askNodes
	if c.IsRevision {
		awaitNeighbours := r.askForNeighbours(ctx, c)
		err = r.askNodes(ctx, c)
		awaitNeighbours()
	} else if len(c.Saves) > 0 {
		r.askForNeighbours(ctx, c)()
	}
	if err := cmp.Or(<-health, err); err != nil {
		return err
	}
	r.readSharing(ctx, c)
	r.readReplication(ctx, c)
	if note := c.Wanted.DescribeConfinement(); note != "" && c.IsRevision {
		c.notef("%s: %s", c.Wanted.Name, note)
	}
	r.warnOfAutoUpdates(c)
	r.noteDomains(ctx, c)
	r.noteOldProxies(ctx, c)
	r.findDomainsElsewhere(ctx, c)
	r.findUnrestored(ctx, c)
	return r.Catalog.Err()
}

// warnOfAutoUpdates tells whoever has just read the Compose file that a setting will not have its whole effect.
func (r *Reader) warnOfAutoUpdates(c *Change) {
	for _, s := range c.Wanted.Services {
		if s.AutoUpdate == "" || c.Intent.Verb != plan.Deploy && c.Intent.Verb != plan.Apply {
			continue
		}
		if why := c.Wanted.WhyOnlyReported(s); why != "" {
			r.warnf("service %s: auto-update only reports a new image, because %s", s.Name, why)
		}
	}
}

// ReadStates sets the facts that come from the Catalog. Package run calls it again before it stores a revision.
func (r *Reader) ReadStates(ctx context.Context, c *Change) (err error) {
	name := c.Intent.Application
	c.Now, err = r.Catalog.StateAt(ctx, name, r.Catalog.InEffect(name))
	if err != nil && (r.Catalog.Err() != nil || !c.IsRevision) {
		return err
	}
	if err != nil { // a new revision may repair it
		r.Catalog.WarnOnce(name, fmt.Sprintf("the plan cannot say what changes: %v", err))
	}
	c.Removed, _ = r.Catalog.StateAt(ctx, name, r.Catalog.BeforeRemoval(name)) // likewise
	c.Wanted = c.Now
	if c.IsRevision {
		c.Wanted, err = r.Catalog.StateOf(ctx, c.Project.Draft)
		if err != nil {
			return err
		}
	}
	c.Rolling = rollout.Revision{}
	if latest := r.Catalog.Groups[name].Latest(); r.isRolling(name) {
		c.Rolling = latest
	}
	c.IsInTransaction = c.Rolling.Number != 0 && r.Catalog.Rollouts[name].IsTransaction
	c.Lost = nil
	for _, s := range slices.Concat(c.Now.Revision.Services, c.Removed.Revision.Services) {
		if r.Catalog.IsLost(s.DataNode) {
			c.Lost = append(c.Lost, s.DataNode.Node)
		}
	}
	r.readProxy(c)
	r.readNetwork(c)
	if c.IsRevision && len(c.Wanted.Services) > 0 {
		c.CopyOf = cmp.Or(c.Project.Draft.Cause.CopyOf, r.Catalog.OriginOf(ctx, name))
	}
	if len(c.Wanted.Services) == 0 || !c.IsRevision && len(c.Saves) == 0 {
		return nil
	}
	if c.IsRevision && c.Wanted.Revision.Digest != c.Now.Revision.Digest {
		c.Earlier = append(c.Earlier, r.Catalog.KeptServices(ctx, name)...) // a second try of a failed deploy goes back to nothing
		r.readLastImages(ctx, c)
		c.Committed = r.Catalog.CommittedFiles(ctx, c.Project.Draft)
	}
	return r.readBackups(ctx, c)
}

func (r *Reader) readLastImages(ctx context.Context, c *Change) {
	c.RanLast = map[string]string{}
	for _, now := range c.Now.Services {
		if wanted, stays := c.Wanted.Find(now.Name); stays && now.IsStopped() && !wanted.IsStopped() {
			c.RanLast[now.Name] = r.lastImageOf(ctx, c.Now.Name, now.Name)
		}
	}
}

// lastImageOf returns "" if the history has no revision in which the service has run.
func (r *Reader) lastImageOf(ctx context.Context, group, service string) string {
	for _, old := range slices.Backward(r.Catalog.Groups[group].Revisions) {
		if !r.Catalog.WasDone(group, old) {
			continue
		}
		for _, s := range r.Catalog.ServicesAt(ctx, group, old) {
			if s.Name == service && !s.IsStopped() {
				return s.ImageDigest()
			}
		}
	}
	return ""
}

// isRolling reports whether the latest revision of a group has neither failed nor reached its nodes.
func (r *Reader) isRolling(name string) bool {
	state := r.Catalog.Rollouts[name]
	return !r.Catalog.Groups[name].Latest().Is(state.Target) || state.Phase == rollout.Rolling
}

func (r *Reader) readBackups(ctx context.Context, c *Change) error {
	if len(c.Now.Services) == 0 {
		return nil
	}
	reports, err := r.Catalog.Reports(ctx, c.Now.Name)
	if err != nil {
		return fmt.Errorf("cannot tell which data has backups: %w", err)
	}
	c.Unsaved, c.LastBackups = map[string][]string{}, map[string]plan.LastBackup{}
	for _, report := range reports { // the report on a job's data comes after the report on its runs
		staysExcluded := func(place string) bool {
			willBeSaved := func(s project.Service) bool { return s.Tasks().Backup != nil && slices.Contains(s.SavedData(), place) }
			return slices.Contains(report.Excluded, place) && !slices.ContainsFunc(c.Project.Services, willBeSaved)
		}
		c.Unsaved[report.Service] = slices.DeleteFunc(report.Unsaved, staysExcluded)
		c.LastBackups[report.Service] = plan.LastBackup{Took: report.Took, HasStopped: report.Stops}
	}
	return nil
}

// readHealth asks the judge what works before the change. That is what has to work afterwards.
func (r *Reader) readHealth(ctx context.Context, c *Change) error {
	only := c.Now.Name
	if only == project.ProxyGroup { // which serves the domains of all
		only = ""
	}
	depth := appstatus.Live               // as for the verdict: the store learns only seconds later that a container has stopped
	if c.Intent.Verb == plan.RemoveNode { // its verdict only warns, and the node may never respond
		depth = appstatus.Public
	}
	all, err := r.Cluster.Expecting(r.Catalog, only).Applications(ctx, only, depth, appstatus.Glance)
	if err != nil {
		return err
	}
	c.takeHealth(all)
	return nil
}

func (c *Change) takeHealth(all []appstatus.Application) {
	for _, app := range all {
		for _, s := range app.Services {
			if app.Name == c.Now.Name && s.Works() {
				c.Working = append(c.Working, s.Name)
			}
			if app.Name == c.Now.Name && s.State == string(project.Completed) {
				c.Completed = append(c.Completed, s.Name)
			}
		}
		for _, certificate := range app.Certificates {
			if certificate.Valid && !slices.Contains(c.Proxy.Served, certificate.Host) {
				c.Proxy.Served = append(c.Proxy.Served, certificate.Host)
			}
			if certificate.Visit.Status.IsAnswer() && !app.MayHaveLost(certificate.Host) && !slices.Contains(c.Proxy.Answering, certificate.Host) {
				c.Proxy.Answering = append(c.Proxy.Answering, certificate.Host)
			}
		}
	}
}

// askNodes has each node plan its turn. A node that cannot be asked still guards its data when that turn comes.
func (r *Reader) askNodes(ctx context.Context, c *Change) error {
	d := c.Project.Draft
	outlines, err := r.Catalog.Outlines(ctx, d)
	if err != nil {
		return err
	}
	var nodes []registry.Node
	var unasked []string
	bodies := map[string]project.Outline{}
	for _, o := range outlines {
		if o.Request == nil {
			unasked = append(unasked, o.Node.Name)
			continue
		}
		nodes = append(nodes, o.Node)
		bodies[o.Node.Name] = *o.Request
	}
	if len(unasked) > 0 {
		r.warnf("%s: down, so it is not known what would fail there, or which written files a service would leave behind", strings.Join(unasked, ", "))
	}
	for _, response := range r.Cluster.Foresee(ctx, d.Group, nodes, bodies) {
		if response.Err != nil {
			unasked = append(unasked, response.Node)
			r.warnf("%s: cannot ask what would fail there: %v", response.Node, response.Err)
			continue
		}
		c.Planned = append(c.Planned, response.Node)
		for _, reply := range response.Values {
			if s := reply.Step; s != nil {
				c.Lines = append(c.Lines, plan.Line{Node: response.Node, Service: s.Service, Text: s.Text, Step: s.Step})
			}
			if p := reply.Problem; p != nil {
				c.Lines = append(c.Lines, plan.Line{Node: response.Node, Service: p.Service, Text: p.Text, Fatal: p.Fatal, IsRisk: p.IsRisk})
			}
		}
	}
	return r.Catalog.CheckUnasked(ctx, d, unasked)
}

// WithSteps returns the facts of a change with the steps of its nodes, which it asks unless Observe has. It fails
// unless each node of the wanted state that is up has responded, and at least one node of each service that gets another image.
func (r *Reader) WithSteps(ctx context.Context, c Change) (plan.Facts, error) {
	if len(c.Planned) == 0 {
		if err := r.askNodes(ctx, &c); err != nil {
			return c.Facts, err
		}
	}
	isPlanned := func(node string) bool { return slices.Contains(c.Planned, node) }
	for _, s := range c.Wanted.Services {
		now, _ := c.Now.Find(s.Name)
		isUnseen := now.ImageDigest() != s.ImageDigest() && !slices.ContainsFunc(s.Nodes, isPlanned)
		for _, node := range s.Nodes {
			if _, isUp := r.Catalog.Live[node]; isUp && !isPlanned(node) || isUnseen {
				return c.Facts, fmt.Errorf("cannot ask %s what its containers have in no mount", node)
			}
		}
	}
	return c.Facts, nil
}

// findUnrestored looks for backups of the services that would start with no data, as in a new cluster after the loss of the old.
func (r *Reader) findUnrestored(ctx context.Context, c *Change) {
	c.Unrestored = map[string]string{}
	for _, s := range c.Wanted.Services {
		if c.StartsEmpty(s.Name) && len(s.Nodes) > 0 {
			c.Unrestored[s.Name] = r.LatestWithData(ctx, c.Project, s.Name, s.Nodes[0])
		}
	}
}

// LatestWithData describes the last snapshot of a service that has any data, or returns "". It is silent about a repository
// that it cannot read: a new application has none yet, and the rollout tries each repository and reports the rest.
func (r *Reader) LatestWithData(ctx context.Context, p catalog.Project, service, node string) string {
	const emptyDirectory = 4096 // bytes
	if r.Catalog.IsDeployer() || !slices.Contains(p.WithBackups(), service) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	all, _ := r.list(ctx, p, service, node)
	for _, s := range slices.Backward(transfer.Owner{Group: p.Draft.Group, Service: service}.Complete(all)) {
		if slices.Contains(s.Tags, transfer.Static) {
			continue
		}
		mounts := slices.DeleteFunc(slices.Clone(s.Paths), func(name string) bool { return !strings.HasPrefix(name, transfer.FilesPath) })
		isMeasured := s.Tag(transfer.BytesTag) != "" // in blocks; a snapshot may lack the tag
		if !isMeasured || s.Bytes() > int64(emptyDirectory*len(mounts)) {
			return DescribeSnapshot(s)
		}
	}
	return ""
}
