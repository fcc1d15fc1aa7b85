//go:build !client

package provision

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/update/health"
)

const (
	stateDir    = "/var/lib/corebox/config"
	appliedFile = stateDir + "/applied.json"
	undoFile    = stateDir + "/undo.json" // corebox-provision.service has a condition on it
)

// A Node is a root directory to provision. Local returns the running one.
type Node struct {
	Root string
	Host source.Host
	Run  func(command ...string) error // runs systemctl and the like
	Log  io.Writer                     // for progress, warnings and the config's problems
	// Output is Run for a command whose standard output is needed. If nil, no unit has a state.
	Output func(command ...string) (string, error)
	// StageArguments makes the next boot try new kernel arguments, if there are any. It may be nil.
	StageArguments func() (staged bool, err error)
	// Probes spare a trial the programs of the image's health checks. They may be nil.
	Probes health.Builtins

	encrypter       encrypter                               // nil for a node in a directory
	replaceSeed     func(config []byte) error               // source.ReplaceSeed, if there is an encrypter
	surveyMirror    func(config.Mirror) (mirrorPlan, error) // nil for a node in a directory
	listCards       func() (network.Cards, error)           // nil for a node that has none to look at
	running         func(root string) (lockout.Node, error) // nil for a node in a directory
	grow            func() error                            // extends STATE's filesystem; nil for a node in a directory
	staticAddresses []netip.Addr                            // of a network that is only now coming up
	ownUnit         string                                  // the service in which this process runs, if any
	project         string                                  // see Project
}

// applied is stored in the same transaction as the changes that it describes.
type applied struct {
	Document []byte      `json:"document"`
	Record   plan.Record `json:"record"`
	Storage  string      `json:"storage"` // the disks and filesystems of the first boot
	// Superseded says that the platform's config has changed since the owner applied this one. Later
	// lists the paths in Record, and the lines of keys, that are the platform's and not this config's.
	Superseded bool     `json:"superseded,omitempty"`
	Later      []string `json:"later,omitempty"`
}

func (n *Node) path(name string) string { return filepath.Join(n.Root, name) }

func (n *Node) exists(name string) bool {
	_, err := os.Lstat(n.path(name))
	return err == nil
}

func (n *Node) tree() change.Tree { return change.Tree(n.Root) }

func (n *Node) undoLog() change.Log { return change.Log{Tree: n.tree(), File: n.path(undoFile)} }

func (n *Node) logf(format string, args ...any) {
	if text := strings.TrimSpace(fmt.Sprintf(format, args...)); text != "" {
		_, _ = fmt.Fprintln(n.Log, text) // a lost session must not stop an apply
	}
}

// warn logs an error that must not stop the work. It takes nil.
func (n *Node) warn(err error) {
	if err != nil {
		n.logf("warning: %v", err)
	}
}

// locked runs work while no other process changes the config.
func (n *Node) locked(work func() error) error {
	if err := os.Mkdir(n.path(stateDir), 0o700); err == nil {
		if err := atomicfile.SyncDir(filepath.Dir(n.path(stateDir))); err != nil {
			return err
		}
	}
	dir, err := os.Open(n.path(stateDir))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	return work()
}

func (n *Node) applied() (applied, change.Entry, error) {
	return lookupRecord[applied](n.tree(), appliedFile)
}

// lookupRecord decodes a file of the node. The record of an absent file is the zero value.
func lookupRecord[T any](files plan.System, name string) (record T, file change.Entry, err error) {
	file, err = files.Lookup(name)
	if err != nil || file.Kind == change.Absent {
		return record, file, err
	}
	if err := json.Unmarshal(file.Data, &record); err != nil {
		return *new(T), file, fmt.Errorf("cannot read %s: %w", name, err)
	}
	return record, file, nil
}

func (n *Node) load(ctx context.Context, d Document, report *document.Report) *config.Config {
	c, _ := n.loadNotingAddress(ctx, d, report)
	return c
}

// loadNotingAddress also reports whether the config depends on one of the node's addresses.
func (n *Node) loadNotingAddress(ctx context.Context, d Document, report *document.Report) (c *config.Config, usesAddress bool) {
	c = config.Load(d.Name, d.Text, config.Options{
		Files: d.Files,
		Cards: n.cards,
		Fetch: func(r config.Request) ([]byte, error) { return n.Host.Fetch(ctx, r) },
		Address: func(public bool) (string, error) {
			usesAddress = true
			return n.address(ctx, public)
		},
	}, report)
	disks.Check(c, report)
	return c, usesAddress
}

// system does not read the image's programs, of which a plan only needs to know that they exist.
type system struct{ change.Tree }

func (s system) Lookup(name string) (change.Entry, error) {
	if filepath.Dir(name) == "/usr/bin" {
		if info, err := os.Lstat(filepath.Join(string(s.Tree), name)); err == nil && info.Mode().IsRegular() {
			return change.NewFile(0o755, ""), nil
		}
	}
	return s.Tree.Lookup(name)
}

// plan returns the changes for a config. The last of them updates appliedFile.
func (n *Node) plan(d Document, c *config.Config, inService bool, report *document.Report) ([]change.Change, error) {
	state, old, err := n.applied()
	if err != nil {
		return nil, err
	}
	if old.Kind == change.Absent {
		state.Record, _, err = n.refusedRecord()
		if err != nil {
			return nil, err
		}
	}
	if inService {
		hint := "leave them as they were, or use mkfs.ext4 and a mount unit"
		if old.Kind == change.Absent && n.exists(refusedCheck) {
			hint = "the next one is a first boot again, so give this config to the node's config source, and reboot"
		}
		n.checkUnchangedDisks(c, state, hint, report)
	} else {
		state.Storage = storageOf(c)
	}
	groups, _, err := n.groups()
	if err != nil {
		return nil, err
	}
	kept, err := n.keepPlatformLogins(d, c, &state) // a first boot has no offer yet
	if err != nil {
		return nil, err
	}
	n.leaveMounts(c, state.Record)
	makePlan := plan.Make
	if n.exists(cloneFile) {
		makePlan = n.planOverTemplate
	}
	p := makePlan(c, plan.Node{System: system{n.tree()}, Applied: state.Record, InService: inService, Others: groups.layers()}, report)
	if report.Failed() {
		return nil, ErrRefused
	}
	state = applied{Document: d.Text, Record: p.Record, Storage: state.Storage, Later: kept}
	text, err := json.Marshal(state)
	return append(p.Changes, change.Change{Path: appliedFile, Old: old, New: change.NewFile(0o600, string(text))}), err
}

func storageOf(c *config.Config) string {
	s := c.Storage
	text, _ := json.Marshal(types.Storage{Disks: s.Disks, Raid: s.Raid, Luks: s.Luks, Filesystems: s.Filesystems}) // always marshals
	return string(text)
}

// checkUnchangedDisks refuses what only a first boot can set up.
func (n *Node) checkUnchangedDisks(c *config.Config, state applied, hint string, report *document.Report) {
	if usesDisks(c) && state.Storage != storageOf(c) {
		report.Errorf(c.At("storage.filesystems"), "disks and filesystems are set up only at the first boot; %s", hint)
	}
	n.checkEncryption(c, report)
	n.checkMirror(c, report)
}
