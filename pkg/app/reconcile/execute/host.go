package execute

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Host is one project on one node. Package engine has the real host, and the tests have a model. None of a host's
// methods decides anything.
type Host interface {
	Observer
	Runtime
	Disk
	Entrance

	Now() time.Time
	Sleep(ctx context.Context, d time.Duration)
	Warnf(format string, args ...any)
}

// An Observer changes nothing.
type Observer interface {
	Observe(ctx context.Context, r spec.Request) (*state.Facts, error)
	Status(ctx context.Context, r spec.Request) (state.Status, error)
	// Ports says of each TCP port that a container publishes whether it accepts connections.
	Ports(ctx context.Context, c *state.Container) ([]state.Listener, error)
	// Request says what a container speaks on the port of a route, and how it responds to a request for the route's page.
	Request(ctx context.Context, c *state.Container, r project.Route, patience time.Duration) (httpprobe.Response, error)
	// Probe runs a container's health check now.
	Probe(ctx context.Context, c *state.Container) (passes bool, err error)
	// Output returns a container's last lines, redacted, or "" if they cannot be had.
	Output(ctx context.Context, c *state.Container) string
	OutputSince(ctx context.Context, c *state.Container, since time.Time) string
	// CheckOutput returns what a container's last health check has printed, redacted and marked, if it has failed.
	CheckOutput(c *state.Container) string
	// LastExit returns the exit code and the output of a container's last exit, as far as they can be had.
	LastExit(ctx context.Context, c *state.Container) state.Crash
	// FirstExit is LastExit for the first exit since some time that nobody has asked for.
	FirstExit(ctx context.Context, c *state.Container, since time.Time) state.Crash
	Sockets(ctx context.Context, c *state.Container) (state.Sockets, error)
	Activity(ctx context.Context, c *state.Container) (state.Activity, error)
	// NewDatabase returns the path of a database that a container has in no mount, and that its predecessor did not have, or "".
	NewDatabase(ctx context.Context, c *state.Container, from state.Succession) (string, error)
	// Stamp changes with the content of some paths.
	Stamp(paths []string) string
	// WroteBetween reports whether a file below some paths has last been written between two times.
	WroteBetween(paths []string, from, to time.Time) bool
}

// A Runtime changes containers, networks and images. To stop or remove what is gone is no error.
type Runtime interface {
	Define(ctx context.Context, r spec.Request, keptNetworks []state.Network) error
	Undefine() error
	Rehearse(ctx context.Context, s spec.Service) error
	// Create makes the containers that a service lacks, and a successor for each outdated container. It stops and starts no container.
	Create(ctx context.Context, u decide.Update) (ids []string, err error)
	// Start is the ONE way in which a service's container starts, with its hooks.
	Start(ctx context.Context, c *state.Container) error
	// PostStart runs the hooks that follow a start, unless they have run since the container's last start.
	PostStart(ctx context.Context, c *state.Container) error
	// Stop is the ONE way in which a service's container stops: drained, and with its signal and its grace period. It then folds the
	// journals beside the container's mounted files into those files, and Remove fails while that is not possible.
	Stop(ctx context.Context, c *state.Container) error
	// Abort stops containers together, and gives them next to no time.
	Abort(ctx context.Context, containers state.Containers) error
	// StopStore is Stop, but waits for a container that still works after its grace period, up to a limit.
	StopStore(ctx context.Context, c *state.Container, limit time.Duration) error
	// SettleJournals does for a stopped container what Stop does, and fails if it cannot.
	SettleJournals(ctx context.Context, c *state.Container) error
	// Restart stops a container as Stop does, and starts it again even if the caller crashes.
	Restart(ctx context.Context, c *state.Container) error
	// KeepLog stores the beginning and the end of a stopped container's log for `appctl logs`.
	KeepLog(ctx context.Context, c *state.Container, isReverted bool) error
	Remove(ctx context.Context, c *state.Container) error
	// KeepFiles makes a leftover of the data that a stopped container has in no mount, and returns its directory, or "".
	// With isThorough, any large directory counts as data.
	KeepFiles(ctx context.Context, c *state.Container, isThorough bool) (dir string, err error)
	// FillMounts copies from the leftover of a container's predecessor into its new mounts, and returns the targets that have got files.
	FillMounts(ctx context.Context, c *state.Container, from state.Succession) (filled []string, err error)
	// Retire hides a stopped container from all but the following methods. Unretire also deletes the leftover of KeepFiles.
	Retire(ctx context.Context, c *state.Container) error
	// Retired returns the project's retired containers, with only their IDs, services and numbers.
	Retired(ctx context.Context) (state.Containers, error)
	Unretire(ctx context.Context, c *state.Container) error
	RemoveRetired(ctx context.Context, c *state.Container) error
	Rename(ctx context.Context, c *state.Container, name string) error
	// Reinstate creates a donor's container unless it exists, and starts it if it ran.
	Reinstate(ctx context.Context, d state.Donor) error
	// Fence keeps the unit of a service with standbys from starting it.
	Fence(ctx context.Context, service string) (lift func(), err error)

	CreateNetwork(ctx context.Context, name string) error
	RemoveNetwork(ctx context.Context, n state.Network) error
	// RemoveImage succeeds too if it leaves an image because somebody has tagged it.
	RemoveImage(ctx context.Context, name string) error
}

// A Disk changes a project's files. What it has stored survives a power cut.
type Disk interface {
	Load() (state.Record, error)
	Save(state.Record) error
	SetHold(project.Hold) error
	SetJournal(state.OperationJournal) error
	Swap(state.Swap) error
	// Deliver writes the files of one service, and Sweep deletes the files that no service has.
	Deliver(f *state.Facts, s spec.Service, treatments map[string]state.Treatment) error
	Sweep(f *state.Facts, treatments map[string]state.Treatment) error
	// NoteRollBack brings the receipts of the deliveries up to date, after the facts' services have got their data back.
	NoteRollBack(f *state.Facts) error
	// MarkBooted lasts until the next boot.
	MarkBooted(service string) error
}

// An Entrance lets the clients of a project in, or keeps them out. Its state survives a power cut.
type Entrance interface {
	// DrainEntrance waits for the jobs that run, and then refuses new clients.
	DrainEntrance(ctx context.Context) error
	// CloseEntrance returns when no client can get another response.
	CloseEntrance(ctx context.Context) error
	OpenEntrance(ctx context.Context) error
	// Contacts returns the outside servers to which the project has connected since CloseEntrance.
	Contacts(ctx context.Context) (entrance.Contacts, error)
	// SetHalted keeps all containers from starting, also by their restart policies. OpenEntrance ends that too.
	SetHalted(isHalted bool) error
	// SetWait tells the owner why the project is still closed, and IsAskedToOpen reports whether the owner wants no more waiting.
	SetWait(entrance.Wait) error
	IsAskedToOpen() bool
}

// A Savepoint keeps the data of a project as it was at one time. Each method may be repeated, also after a power cut.
type Savepoint interface {
	Prepare(ctx context.Context, places []spec.MountedPlace) error
	// Seal chooses that time. The writers have stopped.
	Seal(ctx context.Context) error
	// FreeReserves gives back the space that Seal has kept from the new version.
	FreeReserves() error
	// RollBack needs the users of the data stopped. It leaves what is at or below some paths as it is.
	RollBack(ctx context.Context, except []string) (state.WayBack, error)
	Discard() error
}
