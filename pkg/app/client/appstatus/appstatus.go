// Package appstatus says what applications do, for appctl and for the dashboard. read.go collects as many facts as
// the caller's role may see, package judge draws the conclusions, and describe.go makes text of them.
// It runs on the workstation, where packages apps, run and view call it.
package appstatus

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An Application is a group that has a Compose project.
type Application struct {
	Name         string        `json:"name"`
	State        string        `json:"state"` // running, deploying, stopped, partly stopped, failing or unknown
	Revision     int           `json:"revision"`
	Rollout      string        `json:"rollout"`
	Nodes        []string      `json:"nodes"`
	Services     []Service     `json:"services"`
	Data         []Data        `json:"data"`
	Certificates []Certificate `json:"certificates,omitempty"`
	Problems     []string      `json:"problems"` // why it does not work, or is not known to
	Notes        []string      `json:"notes"`    // what needs attention, although it may work
	// Findings are the problems and the notes before they became text.
	Findings []finding.Finding `json:"findings"`
	// WorstLoss is nil for an application without data. Only a status at the depth Full sets it.
	WorstLoss *Loss `json:"worstLoss,omitempty"`
	// IsRehearsal says that its cluster only rehearses a recovery.
	IsRehearsal bool `json:"rehearsal,omitempty"`

	judged     judge.Application
	cluster    map[string]registry.Node    // all its nodes, by name
	statuses   map[string]*registry.Status // likewise; nil for a node that is down
	failedOn   string                      // the node of a failed revision
	failedWith []string                    // the services of that revision

	lacksReports bool // so its backups are unknown
	coverage     []catalog.Coverage
}

// A Service is the status of an application's service, on all its nodes.
type Service struct {
	Name      string                `json:"name"`
	State     string                `json:"state"` // the worst of its instances
	Nodes     []string              `json:"nodes"`
	Image     string                `json:"image,omitempty"`
	URLs      []string              `json:"urls,omitempty"`
	Instances []Instance            `json:"instances"`
	Schedule  catalog.ServiceReport `json:"schedule,omitzero"` // its backups, or its runs as a job

	isMigration  bool
	restartsWith []string              // see plan.ServicePlan
	saved        catalog.ServiceReport // differs from Schedule for a job
	isRestored   bool                  // from a snapshot, of whose backup a recovered cluster has no record
}

type (
	// An Instance is a service on one node.
	Instance = judge.Instance
	// A Certificate is what one proxy has for a name.
	Certificate = judge.Certificate
)

// Data is a volume or a directory on a node.
type Data struct {
	Node string `json:"node"`
	project.Stored
	// Backup is for people, and begins with "none" if no backup has the data. Only a status at the depth Full sets it.
	Backup string `json:"backup,omitempty"`
}

// Size is for people.
func (d Data) Size() string {
	if d.Kind == project.OfSystem { // most of which is not the service's
		return ""
	}
	if d.Stray > 0 {
		return "empty, but " + size.Human(d.Stray) + " is in the container; check the mount's path"
	}
	if d.AtLeast {
		return "over " + size.Human(d.Bytes)
	}
	return size.Human(d.Bytes)
}

// IsLeftBehind reports whether its service now has its data on another node. After a restore, that data is the older one.
func (d Data) IsLeftBehind(s rollout.Status) bool {
	return s.Name == d.Group && slices.ContainsFunc(s.Goal().Services, func(p project.Placement) bool {
		isElsewhere := p.DataNode.Node != "" && p.DataNode.Node != d.Node
		return isElsewhere && slices.Contains(d.Services, p.Name)
	})
}

// IsScheduled reports whether a service is a job, whose runs leave no container.
func (s Service) IsScheduled() bool { return s.State == judge.Scheduled }

// IsIdle reports whether a service is not meant to have a running container.
func (s Service) IsIdle() bool {
	return s.isMigration || slices.Contains([]string{judge.Stopped, judge.Completed, judge.Scheduled}, s.State)
}

// Select returns the services with some names, or all.
func (a Application) Select(names []string) ([]Service, error) {
	for _, name := range names {
		if !slices.ContainsFunc(a.Services, func(s Service) bool { return s.Name == name }) {
			return nil, fmt.Errorf("%s has no service %q; 'appctl status' lists them", a.Name, name)
		}
	}
	return slices.DeleteFunc(slices.Clone(a.Services), func(s Service) bool { return len(names) > 0 && !slices.Contains(names, s.Name) }), nil
}

// WithDependents adds to some services those that are restarted along with them, also by way of other services.
func (a Application) WithDependents(some []Service) (names []string) {
	names = lists.Map(some, func(s Service) string { return s.Name })
	for _, s := range a.Services { // each comes after the services that it depends on
		follows := slices.ContainsFunc(s.restartsWith, func(name string) bool { return slices.Contains(names, name) })
		if follows && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// HasDefinitions reports whether the services' definitions could be read, which needs a quorum.
func (a Application) HasDefinitions() bool { return !a.lacksReports }

// NodesWithLogs returns the nodes to ask for some services, or for all. A failed revision may have had other nodes and services.
func (a Application) NodesWithLogs(names []string) (nodes []registry.Node, err error) {
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(a.failedWith, name) })
	if _, err := a.Select(others); err != nil {
		return nil, err
	}
	hasNoNode := len(a.Nodes) == 0 && a.failedOn == "" // so any may have its last containers
	for _, name := range slices.Sorted(maps.Keys(a.cluster)) {
		if hasNoNode || name == a.failedOn || slices.Contains(a.Nodes, name) {
			nodes = append(nodes, a.cluster[name])
		}
	}
	return nodes, nil
}

// LiveNodes returns all nodes of the cluster that are up.
func (a Application) LiveNodes() (nodes []registry.Node) {
	for name, n := range a.cluster {
		if a.statuses[name] != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Tables returns the table of the services, and the tables of the jobs, the data and the leftovers if there are any.
// The first row of each has its headings.
func (a Application) Tables() [][][]string {
	services := [][]string{{"SERVICE", "NODE", "STATE", "RUNNING", "RESTARTS", "CPU", "MEMORY", "URL"}}
	for _, s := range a.Services {
		for _, i := range s.Instances {
			services = append(services, slices.Concat([]string{s.Name, i.Node, i.State}, figures(i), []string{strings.Join(s.URLs, " ")}))
		}
	}
	data := [][]string{{"DATA", "NODE", "SERVICE", "SIZE", "BACKUP"}}
	leftovers := [][]string{{"LEFTOVER", "NODE", "SERVICE", "SIZE"}}
	for _, d := range a.Data {
		row := []string{d.Name, d.Node, strings.Join(d.Services, ","), d.Size()}
		if d.Leftover {
			leftovers = append(leftovers, row)
		} else {
			data = append(data, append(row, a.backupOf(d)))
		}
	}
	isEmpty := func(rows [][]string) bool { return len(rows) == 1 }
	return append([][][]string{services}, slices.DeleteFunc([][][]string{a.tableOfJobs(), data, leftovers}, isEmpty)...)
}

// HasLeftovers reports whether a node has data of the application that no service uses.
func (a Application) HasLeftovers() bool {
	return slices.ContainsFunc(a.Data, func(d Data) bool { return d.Leftover })
}

// URLs returns the addresses of all services, with the sites before the plain ports.
func (a Application) URLs() []string {
	all := lists.FlatMap(a.Services, func(s Service) []string { return s.URLs })
	isPort := func(url string) bool { return strings.HasPrefix(url, "tcp:") }
	ports := lists.Filter(all, isPort)
	return append(slices.DeleteFunc(all, isPort), ports...)
}

func figures(i Instance) []string {
	if i.Vitals == nil {
		return make([]string, 4)
	}
	restarts, cpu, memory := strconv.Itoa(i.Restarts), "", ""
	if i.LastExit != "" {
		restarts += " (" + i.LastExit + ")"
	}
	if !i.Usage.Time.IsZero() {
		cpu, memory = fmt.Sprintf("%.1f%%", i.Usage.CPU), size.Human(i.Usage.Memory)
	}
	return []string{fmt.Sprintf("%d/%d", i.Running, i.Wanted), restarts, cpu, memory}
}

func (a Application) backupOf(d Data) string {
	if d.Leftover {
		return "none; it is a leftover"
	}
	if a.lacksReports {
		return judge.Unknown
	}
	if s, isSaved := a.saverOf(d); isSaved {
		return s.describeBackup()
	}
	return a.whyUnsaved(d)
}

// saverOf returns the service whose last backup has some data, or whose first backup will.
func (a Application) saverOf(d Data) (_ Service, isSaved bool) {
	isOutOfReach := d.Kind != "" && slices.ContainsFunc(a.coverage, func(c catalog.Coverage) bool { return d.IsNamed(c.Data) && !c.IsSaved() })
	return lists.Find(a.Services, func(s Service) bool {
		return !isOutOfReach && catalog.Covers(s.saved, d.Stored) && slices.Contains(d.Services, s.Name)
	})
}

// whyUnsaved is for data that the last backups lack.
func (a Application) whyUnsaved(d Data) string {
	at := slices.IndexFunc(a.coverage, func(c catalog.Coverage) bool { return d.IsNamed(c.Data) })
	switch {
	case d.Kind == project.Unchanged:
		return "none needed; it is as the project has it"
	case at < 0:
		return "none"
	case !a.coverage[at].IsSaved():
		return a.coverage[at].Backup
	case slices.ContainsFunc(a.Services, func(s Service) bool { return catalog.HasLeftOut(s.saved, d.Stored) }):
		return "none; the last backup has left it out"
	}
	return "none yet; the next backup saves it"
}

func (s Service) describeBackup() string {
	r := s.saved
	text, proved := r.Succeeded.UTC().Format(timeLayout), r.Proved.UTC().Format(timeLayout)
	switch {
	case r.Succeeded.IsZero() && s.isRestored:
		text = "none since its restore; see 'appctl snapshots'"
	case r.Succeeded.IsZero():
		text = "none on record; see 'appctl snapshots'" // a removal deletes the record, and no snapshot
	case r.Proved.IsZero():
		text += ", not proved"
	case r.IsLatestProved:
		text += ", " + r.Proof
	default:
		text += ", not proved; the last trial restore was of an earlier snapshot, on " + proved
	}
	if r.Method != "" {
		text += "; saved " + r.Method
	}
	if len(r.Dumped) > 0 {
		text = "only what the dump has: " + text
	}
	if r.Failure != "" {
		text += "; the last run has failed"
	}
	if r.Warning != "" {
		text += "; " + r.Warning
	}
	if s.State == judge.Stopped {
		text += "; suspended"
	}
	return text
}
