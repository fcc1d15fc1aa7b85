package release

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// extensionsOf returns the images that the root of a slot directory names, whether or not they are there.
func extensionsOf(slotDir string) (images []download, err error) {
	f, err := os.Open(filepath.Join(slotDir, "root.erofs"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	root, err := erofs.Open(f)
	if err != nil {
		return nil, nil // any other root has no catalog
	}
	catalog, err := extension.ReadCatalog(root)
	for _, e := range catalog {
		file := manifest.File{Name: e.FileName(), Size: e.Size, SHA256: e.SHA256}
		images = append(images, download{file, filepath.Join(slotDir, "extensions", file.Name)})
	}
	return images, err
}

// bundledExtensions returns the images of the one release that has a payload in a bundle's manifest.
func bundledExtensions(m manifest.Manifest) (images []manifest.File) {
	for _, release := range m.All() {
		for _, f := range release.Files {
			if len(release.Payloads) > 0 && f.IsExtension() {
				images = append(images, f)
			}
		}
	}
	return images
}

// prepareExtensions adds them to the downloads. A slot that Extract has made lacks them, and its
// repository has them.
func (w *workshop) prepareExtensions() error {
	images, err := extensionsOf(w.candidate.dir)
	for _, image := range images {
		if !exists(image.source) && !w.repository.has(image.Path(), image.Size, image.SHA256) {
			return fmt.Errorf("cannot add %s: its root names an extension, and %s is missing", w.candidate.name(), image.source)
		}
	}
	w.downloads = append(w.downloads, images...)
	return err
}

// DownloadExtensions completes the slot directory that Download has made of a location, for
// publishing it elsewhere. root is as in DownloadOptions.
func DownloadExtensions(ctx context.Context, location, slotDir string, root []byte) error {
	images, err := extensionsOf(slotDir)
	if err != nil || len(images) == 0 {
		return err
	}
	client, err := openLocation(location, tufclient.Config{Root: root})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	slot := &Repository{Dir: slotDir}
	for _, image := range images {
		body, err := client.OpenFile(ctx, image.File)
		if err != nil {
			return err
		}
		err = slot.store(filepath.Join("extensions", image.Name), checkHash(body, image.SHA256))
		if err := errors.Join(err, body.Close()); err != nil {
			return err
		}
	}
	return nil
}
