package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/update/config"
)

const (
	// While mergingMark exists, systemd-sysext.service leaves the node's other units as they are.
	mergingMark = "run/corebox-extensions/merging"
	triedMark   = "run/corebox/extensions-tried"
	// firstTry limits how long a boot waits for downloads. Later tries hold nothing up.
	firstTry = 5 * time.Minute

	// A boot that lacks an image gets this drop-in. As a part of the unit, it would have boxd wait for the
	// network on every node.
	waitDropIn     = "run/systemd/system/" + extension.Unit + ".d/missing.conf"
	waitDropInText = "[Unit]\nBefore=boxd.service\n"
)

func (x Extensions) isMerged(e extension.Extension) bool { return e.IsMerged(os.DirFS(x.Root)) }

// isInUse reports whether an extension has to stay until the reboot, although the node no longer names
// it. Without its units, the shutdown would stop the network before the disks are flushed.
func (x Extensions) isInUse(e extension.Extension) bool {
	sessions, _ := os.ReadDir(x.path("sys/class/iscsi_session")) // absent without the module
	return e.Name == "iscsi" && len(sessions) > 0 && x.isMerged(e)
}

func (x Extensions) create(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(x.path(name)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(x.path(name), []byte(text), 0o644)
}

// Link shows systemd-sysext the node's extensions whose images are intact, and no others. It runs
// early in a boot, and so uses no network.
func (x Extensions) Link() error {
	wanted, problems := x.wanted()
	if err := os.MkdirAll(x.path("run/extensions"), 0o755); err != nil {
		return err
	}
	catalog, _ := extension.ReadCatalog(os.DirFS(x.Root)) // problems has the error
	node := x.node()
	for _, e := range catalog {
		_, isWanted := wanted.Find(e.Name)
		if !isWanted && x.isInUse(e) {
			continue
		}
		link := x.path(e.Link())
		err := os.RemoveAll(link)
		if isWanted && err == nil {
			err = node.linkExtension(e, link)
		}
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("cannot use the extension %s yet: %w", e.Name, err), x.create(waitDropIn, waitDropInText))
		}
	}
	return problems
}

func (a *agent) linkExtension(e extension.Extension, link string) error {
	store := a.extensionStore()
	if err := store.Check(e); err != nil && a.fromMedium(e) != nil {
		return err
	}
	return os.Symlink(store.Path(e), link)
}

// obtain makes sure that the store has an intact image.
func (x Extensions) obtain(ctx context.Context, e extension.Extension) (fetched bool, err error) {
	node := x.node()
	if node.extensionStore().Check(e) == nil {
		return false, nil
	}
	mediumErr := node.fromMedium(e)
	if mediumErr == nil {
		return true, nil
	}
	node.config, err = config.Load(x.Root)
	if err == nil {
		err = node.downloadExtension(ctx, e)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; if this version has been pruned, update first", err)
	}
	if err != nil && !errors.Is(mediumErr, fs.ErrNotExist) {
		err = fmt.Errorf("%w; nor can the copy on the ISO or the ESP be used: %w", err, mediumErr)
	}
	return err == nil, err
}

// Sync fetches what is missing or damaged, and merges again if that or the configuration has changed
// anything. One extension's failure stays with that extension.
func (x Extensions) Sync(ctx context.Context) error {
	defer func() { _ = os.Remove(x.path(waitDropIn)) }()
	isFirstTry := !x.exists(triedMark)
	if isFirstTry && x.create(triedMark, "") == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, firstTry)
		defer cancel()
	}
	wanted, configErr := x.wanted()
	var failures error
	var added extension.Catalog
	for _, e := range wanted {
		fetched, err := x.obtain(ctx, e)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot fetch the extension %s: %w", e.Name, err))
		} else if fetched || !x.isMerged(e) {
			added = append(added, e)
		}
	}
	if isFirstTry && errors.Is(failures, fs.ErrNotExist) && x.canUpdateFirst(ctx) {
		failures = errors.Join(failures, errors.New("this new node updates now, and runs its config's commands after the reboot"), x.create(updateFirstMark, ""))
	}
	catalog, _ := extension.ReadCatalog(os.DirFS(x.Root)) // configErr has the error
	removed := slices.DeleteFunc(catalog, func(e extension.Extension) bool {
		_, isWanted := wanted.Find(e.Name)
		return isWanted || !x.isMerged(e) || x.isInUse(e)
	})
	if len(added)+len(removed) > 0 {
		failures = errors.Join(failures, x.merge(added, removed))
	}
	if failures != nil { // and not ErrExtensionConfig, which would end the retries
		return failures
	}
	x.resumeFirstBoot()
	return configErr
}

func (x Extensions) merge(added, removed extension.Catalog) error {
	stopErr := x.forUnits(removed, "stop") // while systemd still has their files
	if err := x.create(mergingMark, ""); err != nil {
		return err
	}
	defer func() { _ = os.Remove(x.path(mergingMark)) }()
	if err := x.Systemctl("reload-or-restart", "systemd-sysext.service"); err != nil {
		return fmt.Errorf("cannot merge the extensions: %w", err)
	}
	for _, e := range added {
		if !x.isMerged(e) {
			return fmt.Errorf("cannot merge the extension %s; see 'journalctl -u systemd-sysext'", e.Name)
		}
	}
	// The units may be ordered after the caller's.
	return errors.Join(stopErr, x.forUnits(added, "--no-block", "start"))
}

func (x Extensions) forUnits(extensions extension.Catalog, verb ...string) error {
	units := lists.FlatMap(extensions, func(e extension.Extension) []string { return e.Units })
	if len(units) == 0 {
		return nil
	}
	return x.Systemctl(slices.Concat(verb, []string{"--"}, units)...)
}
