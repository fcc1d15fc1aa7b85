package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file shows and changes the cluster's setting for backups. That changes no application, so it has no revision.

// A Destination is that setting as the operator gives it.
type Destination = catalog.Destination

// A SavedData is a volume or a directory of an application, with what saves it.
type SavedData struct {
	Application string `json:"application"`
	Service     string `json:"service"`
	Name        string `json:"name"`
	Node        string `json:"node,omitempty"`
	Size        string `json:"size,omitempty"` // for people; empty if its node has not said
	Bytes       uint64 `json:"bytes"`
	Backup      string `json:"backup"` // the schedule, or "none" with the reason
	IsInherited bool   `json:"inherited"`
}

// Backups describes the cluster's setting, or one that it is about to get. It has no credentials.
type Backups struct {
	Destination string         `json:"destination"` // empty if there is none
	Schedule    string         `json:"schedule,omitempty"`
	Keep        map[string]int `json:"keep,omitempty"`
	Data        []SavedData    `json:"data"`
	// KeepHours is the age up to which all snapshots stay, besides the snapshots of Keep.
	KeepHours int `json:"keepHours,omitempty"`
	// Fallback is the schedule of an application whose backup stops a service or is slow, if Schedule does not hold for those.
	Fallback string `json:"fallback,omitempty"`
	// Repositories is empty for a setting that the cluster is about to get.
	Repositories []Repository `json:"repositories,omitempty"`
	// Saves has the last saves of the cluster itself, and Notice says why there are none. A new setting has neither.
	Saves  []ClusterSave `json:"saves,omitempty"`
	Notice string        `json:"notice,omitempty"`
	// Images has the images from registries, and ImageBytes the size of those that are not excluded. Only a new setting has them.
	Images         []SavedImage `json:"images,omitempty"`
	ImageBytes     int64        `json:"imageBytes,omitempty"`
	ExcludedImages []string     `json:"excludedImages,omitempty"`
	// HasKubernetes says that the cluster runs Kubernetes, which these backups leave out.
	HasKubernetes bool `json:"hasKubernetes,omitempty"`
}

// Summary returns the lines that follow the table of the data.
func (b Backups) Summary() []string {
	if b.Destination == "" {
		return append([]string{catalog.ErrNoBackups.Error()}, b.expiryAdvice()...)
	}
	var bytes uint64
	for _, d := range b.Data {
		if d.IsInherited {
			bytes += d.Bytes
		}
	}
	var periods []string
	if b.KeepHours > 0 {
		periods = append(periods, fmt.Sprintf("all of the last %d hours", b.KeepHours))
	}
	for _, period := range []string{"last", "hourly", "daily", "weekly", "monthly", "yearly"} {
		if b.Keep[period] > 0 {
			periods = append(periods, fmt.Sprint(b.Keep[period], " ", period))
		}
	}
	destination := "destination: " + b.Destination
	if bytes > 0 {
		destination += fmt.Sprintf(", for %s of data before compression", size.Human(bytes))
	}
	schedule := b.Schedule
	if b.Fallback != "" {
		schedule += ", but " + b.Fallback + " for an application whose backup stops a service or takes over five minutes"
	}
	lines := []string{destination, fmt.Sprintf("schedule: %s; keeps %s", schedule, strings.Join(periods, ", "))}
	lines = append(lines, b.imageLines()...)
	for _, save := range b.Saves {
		lines = slices.Concat(lines, save.lines(), save.Images.lines())
	}
	if b.Notice != "" {
		lines = append(lines, b.Notice)
	}
	if b.HasKubernetes {
		lines = append(lines, "Kubernetes is not saved this way: it needs the store's own backups")
	}
	return append(lines, b.expiryAdvice()...)
}

// expiryAdvice returns nothing unless a destination keeps the snapshots that have expired.
func (b Backups) expiryAdvice() []string {
	ofData := slices.ContainsFunc(b.Repositories, func(r Repository) bool { return r.KeepsExpired })
	ofCluster := slices.ContainsFunc(b.Saves, func(s ClusterSave) bool { return s.KeepsExpired })
	if !ofData && !ofCluster {
		return nil
	}
	return []string{runs.AppendOnly}
}

// Backups returns the setting in effect.
func (c *Client) Backups(ctx context.Context) (Backups, error) {
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return Backups{}, err
	}
	b, err := c.describeBackups(ctx, c.groups().Backups)
	if err != nil {
		return b, err
	}
	saving, err := records.ReadSaving(ctx, c.Store)
	b.Saves, b.Notice = savesOf(saving, c.groups().Cache)
	return b, err
}

// LacksBackups reports whether the cluster has no setting.
func (c *Client) LacksBackups(ctx context.Context) (bool, error) {
	setting, _, err := runs.ReadSetting(ctx, c.Store)
	return setting == nil, err
}

func (c *Client) describeBackups(ctx context.Context, setting *project.ClusterBackup) (b Backups, err error) {
	b.Data = []SavedData{}
	if setting != nil {
		b.Destination, b.Schedule, b.Keep = setting.Public().Repository, setting.When(), setting.Keep
		b.KeepHours, b.ExcludedImages = int(setting.Window().Hours()), setting.ExcludedImages
	}
	if setting != nil && setting.PrefersHourly {
		b.Schedule, b.Fallback = runs.Hourly, b.Schedule
	}
	kubernetes, err := keyspace.Key[[]byte](layout.KubernetesSpec).Read(ctx, c.Store)
	if err != nil {
		return b, err
	}
	b.HasKubernetes = kubernetes.Exists()
	isInEffect := setting == c.groups().Backups
	all, err := c.List(ctx, "", appstatus.Sized)
	if err != nil {
		return b, err
	}
	for _, app := range all {
		if app.Name == project.ProxyGroup || c.groups().InEffect(app.Name).Digest == "" {
			continue
		}
		p, err := appstatus.WithData(ctx, c.groups(), app.Name, app.Data)
		if err != nil {
			c.Warn(fmt.Sprintf("cannot tell which data %s has: %v", app.Name, err))
			continue
		}
		p, whyDaily, err := c.groups().Paced(ctx, p.With(setting))
		if err != nil {
			return b, err
		}
		if isInEffect {
			repositories, err := c.repositoriesOf(ctx, p)
			if err != nil {
				return b, err
			}
			b.Repositories = append(b.Repositories, repositories...)
		}
		for _, covered := range p.Coverage() {
			d := SavedData{Application: app.Name, Service: covered.Service, Name: covered.Data, Backup: covered.Backup, IsInherited: covered.IsInherited}
			d.Node = p.Entry(d.Service).DataNode.Node
			if why := whyDaily[d.Service]; d.IsInherited && why != "" {
				d.Backup += "; " + why
			}
			if d.IsInherited && c.wasLeftOut(ctx, p, covered) {
				d.Backup = "none; the last backup has left it out"
			}
			for _, stored := range app.Data {
				if !stored.Leftover && stored.IsNamed(d.Name) {
					d.Node = cmp.Or(d.Node, stored.Node)
					d.Size, d.Bytes = stored.Size(), d.Bytes+stored.Bytes
				}
			}
			b.Data = append(b.Data, d)
		}
	}
	return b, nil
}

// wasLeftOut reports what only a node can tell: that some data is on a network file system, or is too large.
func (c *Client) wasLeftOut(ctx context.Context, p catalog.Project, covered catalog.Coverage) bool {
	last, _ := runs.BackupOf(p.Draft.Group, p.Services[p.Index(covered.Service)]).Read(ctx, c.Store) // the status reports that
	return slices.Contains(last.LeftOut, covered.Data)
}

// A BackupsIntent asks for another setting.
type BackupsIntent struct {
	To     *Destination // nil ends the cluster's backups
	Log    io.Writer    // for warnings
	Show   func(Backups) error
	DryRun bool
	Yes    bool
	// MeasuresImages asks the nodes' engines for the Images that Show gets.
	MeasuresImages bool
}

// SetBackups shows what a setting would save, asks, tries its destination, and stores it. It returns the services
// that inherit it, by application.
func (c *Client) SetBackups(ctx context.Context, i BackupsIntent) (services map[string][]string, err error) {
	r := c.runner()
	if err := r.Reader.NeedCatalog(ctx); err != nil {
		return nil, err
	}
	var setting *project.ClusterBackup
	if i.To != nil {
		read, err := i.To.Read(ctx, i.Log)
		if err := cmp.Or(err, c.groups().CheckReleases(), c.checkPassword(ctx, i.To.Password)); err != nil {
			return nil, err
		}
		read.PrefersHourly = i.To.PrefersHourly(c.groups().Backups)
		read.SavesCluster = true
		setting = &read
	}
	wanted, err := c.describeBackups(ctx, setting)
	if err != nil {
		return nil, err
	}
	if setting != nil && i.MeasuresImages {
		c.measureImages(ctx, *setting, &wanted)
	}
	if err := i.Show(wanted); err != nil {
		return nil, err
	}
	change := plan.BackupsChange{Now: c.groups().Backups, Wanted: setting, Yes: i.Yes}
	c.sayEach("risk: ", change.Risks())
	if i.DryRun {
		return nil, nil
	}
	if err := change.Consent().Obtain(c.Ask); err != nil {
		return nil, err
	}
	var nodes []string
	for _, d := range wanted.Data {
		if d.IsInherited {
			nodes = append(nodes, d.Node)
		}
	}
	if setting != nil {
		if err := c.tryDestination(ctx, *setting, nodes); err != nil {
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
		if err := c.createSharedRepositories(ctx, *setting, wanted.Data); err != nil {
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	if err := r.SetBackups(ctx, setting); err != nil {
		return nil, err
	}
	services = map[string][]string{}
	for name := range c.groups().Groups {
		p, _ := c.groups().Current(ctx, name) // one that is no application has no services
		for _, s := range p.Services {
			if s.Inherited != nil {
				services[name] = append(services[name], s.Name)
			}
		}
	}
	return services, nil
}

// checkPassword refuses the password of an application. The owner would keep the cluster's, which would then open nothing.
func (c *Client) checkPassword(ctx context.Context, password string) error {
	if c.groups().Backups == nil {
		return nil
	}
	now, err := c.groups().BackupAccess(ctx)
	for name := range c.groups().Groups {
		if err == nil && now.For(name).Environment[project.PasswordVariable] == password {
			return fmt.Errorf("that is the password of the application %s, which --show-password has printed; unset RESTIC_PASSWORD, and give the cluster's", name)
		}
	}
	return err
}

// tryDestination asks the nodes that will use it, or else a replica. No other node gets its credentials.
func (c *Client) tryDestination(ctx context.Context, setting project.ClusterBackup, nodes []string) error {
	sessions := nodeapi.Sessions{Transport: c.Nodes, Catalog: c.groups(), Say: c.Say}
	isDown := func(name string) bool { return c.groups().RequireUpdated(name) != nil }
	nodes = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(nodes))), isDown)
	for _, name := range slices.Sorted(maps.Keys(c.groups().Live)) {
		if len(nodes) == 0 && c.groups().Nodes[name].Replica {
			nodes = append(nodes, name)
		}
	}
	if len(nodes) == 0 {
		return errors.New("no replica is up to try the destination; see 'nodectl nodes'")
	}
	for _, node := range nodes {
		_, err := sessions.Call(ctx, project.ProxyGroup, node, requestToOpen(setting.For(project.CheckName)))
		if err != nil {
			return fmt.Errorf("cannot use the destination from %w", err)
		}
		c.Say(node + ": the destination and the password work")
	}
	return nil
}

// createSharedRepositories is for the applications with data on several nodes. Their first scheduled backups would all
// run `restic init` at once, which can leave the config of one with the key of another.
func (c *Client) createSharedRepositories(ctx context.Context, setting project.ClusterBackup, data []SavedData) error {
	sessions := nodeapi.Sessions{Transport: c.Nodes, Catalog: c.groups(), Say: func(string) {}}
	for application, nodes := range nodesWithInheritedData(data) {
		up := slices.IndexFunc(nodes, func(name string) bool { return c.groups().RequireUpdated(name) == nil })
		if len(nodes) < 2 || up < 0 {
			continue
		}
		if _, err := sessions.Call(ctx, project.ProxyGroup, nodes[up], requestToOpen(setting.For(application))); err != nil {
			return fmt.Errorf("cannot use the repository of %s from %w", application, err)
		}
	}
	return nil
}

// nodesWithInheritedData returns them by application.
func nodesWithInheritedData(data []SavedData) map[string][]string {
	nodes := map[string][]string{}
	for _, d := range data {
		if d.IsInherited && !slices.Contains(nodes[d.Application], d.Node) {
			nodes[d.Application] = append(nodes[d.Application], d.Node)
		}
	}
	return nodes
}

// requestToOpen has a node open a repository, and create it if it is missing.
func requestToOpen(b project.Backup) transfer.Request {
	service := project.Service{Name: "backups", Hidden: b.Secrets(), DeclaredTasks: project.Tasks{Backup: &b}}
	return transfer.Request{Verb: transfer.Open, Services: []project.Service{service}}
}

// BackupAccess returns what plain restic needs for an application's repository, as the variables of its environment.
func (c *Client) BackupAccess(ctx context.Context, application string) (repository, password string, err error) {
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return "", "", err
	}
	setting, err := c.groups().BackupAccess(ctx)
	b := setting.For(application)
	return b.Repository, b.Environment[project.PasswordVariable], err
}
