// Package engine keeps containers: what they are to be, their file systems, their processes
// and their ends. Docker's API (package api) and the orchestrators' interface are built on
// it. It owns no container's process: a shim stands by each, so that all run on when the
// engine stops, and it finds them again when it starts.
//
// Errors that are the caller's fault have a kind of package errdefs and Docker's words.
package engine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moby/moby/api/types/container"
	"github.com/sirupsen/logrus"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/internal/datadisks"
	_ "github.com/corebox-os/corebox/pkg/box/internal/pid1" // the program is also the init of containers
	"github.com/corebox-os/corebox/pkg/box/internal/starter"
	"github.com/corebox-os/corebox/pkg/box/internal/volume"
	"github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// A Config says where the engine keeps things.
type Config struct {
	Root    string       // what lasts: images, containers, volumes
	Run     string       // what ends with the machine: shims, bundles, mounts
	Program string       // corebox, which is shim and runtime
	Inside  string       // corebox as containers get it, where there are no libraries; Program when empty
	Cgroup  string       // below which containers' cgroups are, if they ask for no other
	Bridge  netip.Prefix // address of the usual network's bridge, with its subnet; zero for a free one
	Outside Outsider     // other networks; nil without
	Users   *UserRange   // the user namespace of containers that do not ask for the machine's; nil for that
	Open    bool         // write no firewall rules
	Gateway netip.Addr   // what "host-gateway" means to containers; zero for the bridge's address

	// Network has the other network settings; Bridge and Open take precedence.
	Network network.Config
	Seccomp string // the default seccomp profile as JSON, or "unconfined"; "" for the built-in one

	CDIDirs []string // with CDI specifications, later ones first in rank; nil for /etc/cdi and /var/run/cdi

	Labels   []string // of the daemon, as KEY=VALUE
	Warnings []string // about its settings; Engine.Warnings repeats them

	// Defaults is what containers get that ask for nothing else: IpcMode, CgroupnsMode, ShmSize,
	// Init, SecurityOpt, Ulimits, LogConfig, DNS, DNSSearch and DNSOptions.
	Defaults container.HostConfig
	Log      *logrus.Entry

	// Drain, if not nil, is called BEFORE a container is asked to stop, and may take as long as
	// the container's clients need to turn elsewhere. Its error does not prevent the stop.
	Drain func(ctx context.Context, container string) error
}

// An Engine is a running one. Its methods may be called from several goroutines.
type Engine struct {
	Images   *image.Store
	Networks *network.Networks
	Volumes  *volume.Store
	Events   *Events

	config  Config
	runtime runtime.Runtime
	db      *bbolt.DB

	earlierUnits starter.Digests // see KeepsMetadataOpen

	// deleting makes one step of "nobody uses it" and "it is gone", for volumes, images and networks.
	// Whoever gives a container one of them holds it too. It is taken AFTER a container's work and
	// BEFORE mu, and no files are deleted under it.
	deleting sync.Mutex

	mu         sync.Mutex
	index      index
	containers map[string]*Container  // by ID
	unreadable map[string]*unreadable // by ID
	execs      map[string]*Exec       // by ID

	filling sync.Map // see lockToFill

	leftovers leftovers
	plugins   chan struct{} // holds a token for each network plugin that runs in the background

	ctx     context.Context // ends with the engine
	cancel  context.CancelFunc
	tasks   tasks.Group
	proxies atomic.Int32 // see NoteProxy
	ending  atomic.Bool  // with the machine: what stops now is to run after its start

	dataDisks datadisks.Guard
}

// Open reads what there is in config's folders and takes the containers that run under its
// wing. One that should run and does not, after a restart of the machine, is started.
func Open(config Config) (*Engine, error) {
	for _, dir := range []string{config.Root, config.Run} {
		if err := os.MkdirAll(dir, 0o711); err != nil {
			return nil, fmt.Errorf("cannot create the daemon's directory: %w", err)
		}
	}
	images, err := image.Open(filepath.Join(config.Root, "images"))
	if err != nil {
		return nil, err
	}
	earlierUnits := loadEarlierUnits(config)
	db, err := openDatabase(config.Root)
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = fmt.Errorf("is another daemon using it? %w", err)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open the container database: %w", err), images.Close())
	}
	e := &Engine{
		Images: images, Events: newEvents(), config: config, db: db, earlierUnits: earlierUnits,
		plugins:    make(chan struct{}, pluginsAtOnce),
		runtime:    runtime.Runtime{Root: filepath.Join(config.Run, "runtime")},
		index:      index{names: map[string]*Container{}, users: map[string]map[string]*Container{}},
		containers: map[string]*Container{}, execs: map[string]*Exec{}, unreadable: map[string]*unreadable{},
	}
	e.protectSelf()
	e.ctx, e.cancel = context.WithCancel(context.Background())
	if e.Volumes, err = volume.Open(filepath.Join(config.Root, "volumes")); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	if e.Networks, err = network.OpenWith(db, e.networkConfig(), config.Log); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	if err := e.load(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	e.tasks.Go(e.keepRules)
	arriving := slices.ContainsFunc(e.List(), func(c *Container) bool { return len(c.Record().Arriving) > 0 })
	if !arriving && len(e.Unreadable()) == 0 { // an incoming volume may be theirs
		e.leftovers.note("incoming volumes", e.Volumes.Tidy()) // not retried: those of new migrations look the same
	}
	e.tidy("removed volumes", e.Volumes.Sweep)
	for _, warning := range e.Warnings() {
		config.Log.Warn(warning)
	}
	return e, nil
}

// Context ends with the engine.
func (e *Engine) Context() context.Context { return e.ctx }

// Close lets go of everything. The containers run on.
func (e *Engine) Close() error {
	e.cancel()
	e.tasks.Close()
	for _, c := range e.List() {
		if err := e.catchUp(c); err != nil {
			e.config.Log.WithError(err).Error("a container that was stopped may start again")
		}
	}
	if e.Networks != nil {
		e.Networks.Close()
	}
	return errors.Join(e.db.Close(), e.Images.Close())
}

// dir is where a container's lasting files are, run where those that end with the machine.
func (e *Engine) dir(id string) string { return filepath.Join(e.config.Root, "containers", id) }
func (e *Engine) run(id string) string { return filepath.Join(e.config.Run, "containers", id) }

// Folders returns where the images are, and where a container keeps what it writes; with ""
// all containers.
func (e *Engine) Folders(id string) (images, written string) {
	written = filepath.Dir(e.dir("x"))
	if id != "" {
		written = e.upper(id)
	}
	return filepath.Join(e.config.Root, "images"), written
}

// Files returns where the log of a container is, and the files that tell it who it is.
func (e *Engine) Files(id string) (log, resolver, hostname, hosts string) {
	dir := e.dir(id)
	return e.logPath(id), filepath.Join(dir, "resolv.conf"), filepath.Join(dir, "hostname"), filepath.Join(dir, "hosts")
}

// Root returns the folder with what lasts of images, containers and volumes.
func (e *Engine) Root() string { return e.config.Root }
