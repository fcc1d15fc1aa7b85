package plan

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// Facts are what is known of an application, and of the state that an intent wants it in.
type Facts struct {
	// Now is the revision in effect. It has no services if the application is new, or was removed.
	Now State
	// Removed is the last revision of an application that was removed. Its data may still be there.
	Removed State
	Wanted  State
	// IsRevision says that a revision brings the wanted state about. Restarts and backups need none.
	IsRevision bool
	// Earlier are definitions that the services had before Now, in its history or in a snapshot.
	Earlier []project.Service
	// RanLast has the last image of each stopped service that starts. It may have got another while it was stopped.
	RanLast map[string]string
	// IgnoredSecrets names the secrets that a commit takes the application's variables from, and that Wanted was read without.
	IgnoredSecrets []string

	// Committed has the paths of the files that earlier commits have had. It is nil unless Wanted is read from a commit.
	Committed map[string]bool
	// LostNodeFiles are the files that a commit takes from a config for nodes, and that no commit has had.
	LostNodeFiles []string
	// Lockouts say how a config for nodes keeps everybody from logging in, where the config in effect does not.
	Lockouts []string

	// Arrivals name the services that get their data from another node or from a backup.
	Arrivals []Arrival
	// Replication has, by service whose data may be replaced, what its database has now, or has had in the data that arrives.
	Replication map[string]project.Replication
	// Unsurveyed says, by service, why Replication lacks a database that an upgrade could take back.
	Unsurveyed map[string]string
	// Old is the project that the Arrivals come from, if the application moves in.
	Old *OldProject
	// Restarts, Saves and Jobs name the services that are to be restarted, backed up, or run as a job.
	Restarts, Saves, Jobs []string

	// Lines are what the nodes' own planners have said of the wanted state. Planned names the nodes that have responded.
	Lines   []Line
	Planned []string
	// Lost names the nodes that are down or gone.
	Lost []string
	// Hosts has all nodes of the cluster, by name.
	Hosts map[string]Host
	// Neighbours has, by node, the others on the networks of Now and Wanted, and all that those can reach.
	Neighbours map[string]neighbours.Node
	// Fellows has the definitions of the FellowClients, as far as the caller may read them.
	Fellows map[string][]project.Service
	// WorkingClients has what works now in each of the TouchedClients.
	WorkingClients map[string]judge.Health
	// CopyOf is the application whose data this one has got as a copy, now or earlier.
	CopyOf string
	// Copies are the applications among the Neighbours that are copies of this one.
	Copies []string
	// Tunnels has the reports of the nodes that are up.
	Tunnels map[string]tunnel.Report

	// SavedFiles names the services whose only data is in files of the project, and that have a backup of those.
	// It is only set for the removal of a node.
	SavedFiles []string
	// Records are those of that node.
	Records datarecord.Group
	// Unsaved has, by service, the places of data that no backup has.
	Unsaved map[string][]string
	// LastBackups has the last backup of each service.
	LastBackups map[string]LastBackup
	// Unrestored has, by service, the latest snapshot with data of a service that would start with none.
	Unrestored map[string]string
	Proxy      Proxy

	// Working names the services that work now, and Completed the services that have ended as they may.
	Working, Completed []string
	// Rolling is a revision whose rollout has not ended, and Transfer a move or a restore of another command that the intent gives up.
	Rolling  rollout.Revision
	Transfer transfer.Claim
	// IsInTransaction says that Rolling is a transaction, whose data goes back if another revision follows.
	IsInTransaction bool
}

// A State is an application at one revision.
type State struct {
	Name     string
	Revision rollout.Revision
	Services []Service
}

// A Service is a service's definition in a State, with the nodes that it runs on.
type Service struct {
	project.Service
	Nodes []string
	URLs  []string // of its public ports
	// IsSkipped says that it is a migration which does not run for this revision.
	IsSkipped bool
	// After names the services that it depends on. IsBalanced says that its name resolves to all its nodes, also where it runs.
	After      []string
	IsBalanced bool
}

// An Arrival is data that a service gets before it starts.
type Arrival struct {
	Service string
	// Node has the data now, and is empty for data of an earlier time.
	Node string
	// Origin names data of an earlier time for people: a snapshot, or the copy that a restore has displaced.
	Origin string
	// CopyOf is the other application that has written that data, if any.
	CopyOf string
	// IsConverted says that it is the service's own, dumped and loaded into another major version while the application is stopped.
	IsConverted bool
}

// A LastBackup says what to expect of a service's next one.
type LastBackup struct {
	Took       time.Duration // with the other backups of that run on the node
	HasStopped bool
}

// A Line is a step, a warning or a refusal of one node's planner.
type Line struct {
	Node    string        `json:"node"`
	Service string        `json:"service"`
	Text    string        `json:"text"`            // completes the sentence "service NAME ..."
	Fatal   bool          `json:"fatal,omitempty"` // only of a refusal
	IsRisk  bool          `json:"risk,omitempty"`  // only of a warning that needs consent
	Step    *project.Step `json:"step,omitempty"`  // only of a step
}

func (l Line) String() string { return "service " + l.Service + " " + l.Text }

// Proxy has the facts about the proxy for HTTPS.
type Proxy struct {
	// Nodes run it, or will when it starts.
	Nodes     []string
	IsServing bool
	// IsManaged says that the caller may start and stop it, which a deployer may not.
	IsManaged bool
	// Others are the domains of all other applications.
	Others []string
	// Upstreams says where the Others are served.
	Upstreams []Upstream
	// Served are the domains that it serves now, of any application. Answering are the Served domains whose sites answer.
	Served, Answering []string
	// Rivals are the other proxies that other applications run. They are read only for Translations.
	Rivals []oldproxy.Proxy
}

// Find returns a service by its name.
func (s State) Find(name string) (Service, bool) {
	return lists.Find(s.Services, func(service Service) bool { return service.Name == name })
}

func (s State) definitions() (all []project.Service) {
	return lists.Map(s.Services, func(service Service) project.Service { return service.Service })
}

func (s State) names() (all []string) {
	return lists.Map(s.Services, func(service Service) string { return service.Name })
}

// NamesWhere returns the names of the services that match, or nil if none does.
func (s State) NamesWhere(matches func(Service) bool) []string {
	return State{Services: lists.Filter(s.Services, matches)}.names()
}

// routes returns the routes of all services. Each route that the password of its domain covers is locked.
func (s State) routes() (all []project.Route) {
	all = lists.FlatMap(s.Services, func(service Service) []project.Route { return service.Routes })
	isLocked := project.LockedDomains(all)
	for i, route := range all {
		if isLocked[route.Host] {
			all[i].NeedsLogin = true
		}
	}
	return all
}

// domains returns the names of the routes of the services that have a node.
func (s State) domains() (hosts []string) {
	for _, service := range s.Services {
		for _, route := range service.Routes {
			if len(service.Nodes) > 0 {
				hosts = append(hosts, route.Name())
			}
		}
	}
	return hosts
}

// uses reports whether some service has a place of data on one of some nodes.
func (s State) uses(place string, nodes []string) bool {
	return slices.ContainsFunc(s.Services, func(service Service) bool {
		return slices.Contains(service.Data, place) && overlaps(service.Nodes, nodes)
	})
}

// KeepsRunning reports whether the service is meant to have a running container at all times.
func (s Service) KeepsRunning() bool {
	return len(s.Nodes) > 0 && !s.Once && !s.IsStopped() && s.Tasks().Job == nil && s.Scale() > 0
}

// isIdle reports whether the service is stopped, or scaled to zero.
func (s Service) isIdle() bool { return s.IsStopped() || s.Scale() == 0 }

func (f Facts) arrival(service string) (Arrival, bool) {
	return lists.Find(f.Arrivals, func(a Arrival) bool { return a.Service == service })
}

func (f Facts) converts() bool {
	return slices.ContainsFunc(f.Arrivals, func(a Arrival) bool { return a.IsConverted })
}

// stepsOf returns what the nodes would do to a service.
func (f Facts) stepsOf(service string) (steps []project.Step) {
	for _, line := range f.Lines {
		if line.Service == service && line.Step != nil {
			steps = append(steps, *line.Step)
		}
	}
	return steps
}

// isPlanned reports whether all nodes of a service have shown their plans.
func (f Facts) isPlanned(s Service) bool {
	return len(s.Nodes) > 0 && len(without(s.Nodes, f.Planned)) == 0
}

// placesOf returns the places that a service would write to, as its wanted nodes have found them.
func (f Facts) placesOf(service string) (written, empty []string) {
	wanted, _ := f.Wanted.Find(service)
	for _, line := range f.Lines {
		if line.Service != service || line.Step == nil || !slices.Contains(wanted.Nodes, line.Node) {
			continue
		}
		for _, place := range line.Step.Data {
			switch {
			case place.ReadOnly:
			case place.Written:
				written = append(written, place.Name)
			default:
				empty = append(empty, place.Name)
			}
		}
	}
	return written, empty
}

// StartsEmpty reports whether a service has places of data on its wanted nodes, and has written to none.
func (f Facts) StartsEmpty(service string) bool {
	written, empty := f.placesOf(service)
	_, arrives := f.arrival(service)
	return len(written) == 0 && len(empty) > 0 && !arrives
}

func overlaps(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(some, name) })
}
