package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// Extensions are the signed extensions of the version that a node runs. They need no daemon: the
// units systemd-sysext and corebox-extensions call these methods, and so does `updatectl extension`.
type Extensions struct {
	Root      string // "/" on a node
	Systemctl func(args ...string) error
}

// An ExtensionStatus is one extension that the node names or its version offers.
type ExtensionStatus struct {
	Name string `json:"name"`
	// State is "merged", "missing" (named, and not merged), "unknown" (named, and not offered),
	// "in-use" (removed, and merged until the reboot) or "available".
	State string `json:"state"`
	Size  int64  `json:"size"`
}

// ErrExtensionConfig marks the errors that no retry cures.
var ErrExtensionConfig = errors.New("invalid extensions")

func (x Extensions) path(elements ...string) string {
	return filepath.Join(x.Root, filepath.Join(elements...))
}

// node has what a download needs of an agent.
func (x Extensions) node() *agent { return &agent{Options: Options{Root: x.Root}} }

// wanted returns the extensions that are named and offered, also beside an error.
func (x Extensions) wanted() (wanted extension.Catalog, err error) {
	catalog, err := extension.ReadCatalog(os.DirFS(x.Root))
	if err != nil {
		return nil, err
	}
	named, err := extension.Configured(os.DirFS(x.Root))
	for _, name := range slices.Sorted(maps.Keys(named)) {
		e, offered := catalog.Find(name)
		switch impostor := e.Impostor(os.DirFS(x.Root)); {
		case !offered:
			err = errors.Join(err, notOffered(name, catalog))
		case impostor != "":
			err = errors.Join(err, fmt.Errorf("%s is not verified, and hides the extension %s; delete it", impostor, name))
		default:
			wanted = append(wanted, e)
		}
	}
	if err != nil {
		return wanted, fmt.Errorf("%w: %w", ErrExtensionConfig, err)
	}
	return wanted, nil
}

func notOffered(name string, catalog extension.Catalog) error {
	if len(catalog) == 0 {
		return fmt.Errorf("this version has no extension %s: it was built without any", name)
	}
	return fmt.Errorf("this version has no extension %s, only %s", name, strings.Join(catalog.Names(), ", "))
}

// List returns them in the order of their names, also beside an error.
func (x Extensions) List() (all []ExtensionStatus, err error) {
	catalog, catalogErr := extension.ReadCatalog(os.DirFS(x.Root))
	named, configErr := extension.Configured(os.DirFS(x.Root))
	names := slices.AppendSeq(catalog.Names(), maps.Keys(named))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		e, offered := catalog.Find(name)
		state := "available"
		switch {
		case !offered:
			state = "unknown"
		case named[name] == nil && x.isInUse(e):
			state = "in-use"
		case x.isMerged(e):
			state = "merged"
		case named[name] != nil:
			state = "missing"
		}
		all = append(all, ExtensionStatus{Name: name, State: state, Size: e.Size})
	}
	return all, errors.Join(catalogErr, configErr)
}

// Check fails unless every extension that the node names is merged, with modules that can be loaded.
func (x Extensions) Check() error {
	wanted, err := x.wanted()
	for _, e := range wanted {
		if !x.isMerged(e) {
			err = errors.Join(err, fmt.Errorf("the extension %s is not merged; see 'journalctl -u corebox-extensions'", e.Name))
		}
	}
	return errors.Join(err, x.checkModules())
}

// Add takes names, and paths of images, which have a slash or a dot. It changes nothing but the store
// unless it can get them all.
func (x Extensions) Add(ctx context.Context, operands []string) error {
	catalog, err := extension.ReadCatalog(os.DirFS(x.Root))
	if err != nil {
		return err
	}
	var added extension.Catalog
	for _, operand := range operands {
		e, err := x.obtainOperand(ctx, catalog, operand)
		if err != nil {
			return fmt.Errorf("cannot add %s: %w", operand, err)
		}
		added = append(added, e)
	}
	for _, e := range added {
		if err := x.name(e.Name); err != nil {
			return fmt.Errorf("cannot add %s: %w", e.Name, err)
		}
	}
	if err := x.apply(); err != nil {
		return err
	}
	return x.forUnits(added, "start") // waits for the jobs that Sync has queued
}

func (x Extensions) obtainOperand(ctx context.Context, catalog extension.Catalog, operand string) (extension.Extension, error) {
	if strings.ContainsAny(operand, "/.") {
		return x.importImage(catalog, operand)
	}
	e, offered := catalog.Find(operand)
	if !offered {
		return e, notOffered(operand, catalog)
	}
	_, err := x.obtain(ctx, e)
	return e, err
}

func (x Extensions) importImage(catalog extension.Catalog, file string) (extension.Extension, error) {
	f, err := os.Open(file)
	if err != nil {
		return extension.Extension{}, err
	}
	defer func() { _ = f.Close() }()
	e, err := catalog.Identify(f)
	if err != nil {
		return e, err
	}
	return e, x.node().extensionStore().Add(e, io.NewSectionReader(f, 0, e.Size))
}

// name makes sure that a file names an extension. It appends, since NAME.conf may name others.
func (x Extensions) name(name string) error {
	if named, _ := extension.Configured(os.DirFS(x.Root)); named[name] != nil { // Sync reports the errors
		return nil
	}
	if err := os.MkdirAll(x.path(extension.ConfigDir), 0o755); err != nil {
		return err
	}
	file := x.path(extension.ConfigDir, name+".conf")
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.Write(file, append([]byte(name+"\n"), text...), 0o644)
}

// Remove undoes Add. It edits no file that somebody else has written.
func (x Extensions) Remove(names []string) error {
	named, _ := extension.Configured(os.DirFS(x.Root)) // Sync reports the errors
	for _, name := range names {
		if named[name] == nil {
			return fmt.Errorf("cannot remove %s: the node does not name such an extension", name)
		}
		for _, file := range named[name] {
			text, _ := os.ReadFile(x.path(file)) // it has just been read
			if filepath.Base(file) != name+".conf" || strings.TrimSpace(string(text)) != name {
				return fmt.Errorf("cannot remove %s: %s names it; change the config that writes that file, or edit it and run 'systemctl restart corebox-extensions'", name, file)
			}
		}
	}
	for _, name := range names {
		if err := os.RemoveAll(x.path(extension.ConfigDir, name+".conf")); err != nil {
			return fmt.Errorf("cannot remove %s: %w", name, err)
		}
	}
	if err := atomicfile.SyncDir(x.path(extension.ConfigDir)); err != nil {
		return err
	}
	return x.apply()
}

// apply has the unit run Sync, so that two never run at once.
func (x Extensions) apply() error {
	_ = x.Systemctl("reset-failed", extension.Unit) // fails if it is not loaded
	if err := x.Systemctl("restart", extension.Unit); err != nil {
		return errors.Join(err, x.Check())
	}
	return nil
}
