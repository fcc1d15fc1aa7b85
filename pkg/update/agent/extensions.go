package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func (a *agent) extensionStore() extension.Store {
	return extension.Store(a.hostPath(extension.StoreDir))
}

func (a *agent) extensionNames() []string {
	named, _ := extension.Configured(os.DirFS(a.Root)) // extension.Unit reports the errors
	return slices.Sorted(maps.Keys(named))
}

// provideExtensions fetches the node's extensions for the other slot, which is about to be started. An
// operator's rollback and --force go on without them: the repository may be out of reach just then.
func (a *agent) provideExtensions(ctx context.Context) error {
	a.extensions = a.extensionNames()
	if _, err := os.Stat(string(a.extensionStore())); err != nil && len(a.extensions) == 0 {
		return nil
	}
	next, err := catalogOn(a.slots.Other.Device)
	if err == nil {
		err = a.stockExtensions(ctx, a.extensions, next)
	}
	mustGoOn := a.record.Update.Rollback || a.record.Update.Urgency == plan.Force
	if err != nil && mustGoOn && ctx.Err() == nil {
		a.note("warning", err.Error())
		return nil
	}
	return err
}

// followExtensions has an update validated again if the node has named other extensions meanwhile.
func (a *agent) followExtensions() {
	if a.record.Update != nil && !a.validated.IsZero() && !slices.Equal(a.extensions, a.extensionNames()) {
		a.validated = time.Time{}
	}
}

// catalogOn reads a slot beneath dm-verity. Its own boot checks the images again.
func catalogOn(device string) (extension.Catalog, error) {
	f, err := os.Open(device)
	if err != nil {
		return nil, fmt.Errorf("cannot read the other slot's extensions: %w", err)
	}
	defer func() { _ = f.Close() }()
	root, err := erofs.Open(f)
	if err != nil {
		return nil, fmt.Errorf("cannot read the other slot's extensions: %w", err)
	}
	return extension.ReadCatalog(root)
}

// stockExtensions leaves the store with the images of the running version and of the next one.
func (a *agent) stockExtensions(ctx context.Context, names []string, next extension.Catalog) error {
	running, err := extension.ReadCatalog(os.DirFS(a.Root))
	if err != nil {
		return err
	}
	store, version := a.extensionStore(), a.record.Update.Image.Version
	if err := store.Prune(slices.Concat(running, next)); err != nil {
		a.Log.WithError(err).Warn("pruning extensions failed")
	}
	var missing error
	for _, name := range names {
		e, offered := next.Find(name)
		_, offeredNow := running.Find(name)
		switch {
		case !offered && !offeredNow: // the update makes nothing worse, and a misspelling must not hold it up
		case !offered:
			missing = errors.Join(missing, fmt.Errorf("%s does not offer the extension %s; remove that from the node, or wait for a release that has it", version, name))
		case store.Check(e) != nil:
			if err := a.downloadForUpdate(ctx, e); err != nil {
				missing = errors.Join(missing, fmt.Errorf("%s needs the extension %s: %w", version, name, err))
			}
		}
	}
	return missing
}

func (a *agent) downloadForUpdate(ctx context.Context, e extension.Extension) error {
	if a.record.Update.Bundle == "" {
		return a.downloadExtension(ctx, e)
	}
	bundle, err := a.openBundle(a.record.Update)
	if err != nil {
		return err
	}
	defer func() { _ = bundle.Close() }() // it is only read
	return copyExtension(ctx, bundle, a.extensionStore(), e)
}

// downloadExtension needs no metadata, and so works when that has expired: the root vouches for the hash.
func (a *agent) downloadExtension(ctx context.Context, e extension.Extension) (err error) {
	if !a.config.Configured() {
		return fmt.Errorf("the node has no update repository; copy %s to it, and run 'updatectl extension add ./%[1]s'", e.FileName())
	}
	if err := a.openRepository(); err != nil {
		return err
	}
	for range a.config.Repositories {
		err = copyExtension(ctx, a.source.repository, a.extensionStore(), e)
		if !errors.Is(err, extension.ErrDamaged) {
			break
		}
		a.source.repository.NextMirror()
	}
	return err
}

func copyExtension(ctx context.Context, from *tufclient.Client, to extension.Store, e extension.Extension) error {
	image, err := from.OpenFile(ctx, manifest.File{Name: e.FileName(), Size: e.Size, SHA256: e.SHA256})
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	return to.Add(e, image)
}

// fromMedium is extension.FromMedium. A node in a directory has no medium.
func (a *agent) fromMedium(e extension.Extension) error {
	if a.Root != "/" {
		return fs.ErrNotExist
	}
	return extension.FromMedium(e, func(image io.Reader) error { return a.extensionStore().Add(e, image) })
}
