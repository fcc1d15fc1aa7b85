package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// The formats in this file are those of docs/adr/0131-signed-extensions.md.
const (
	extensionsDir = "rootfs/extensions"
	catalogPath   = "usr/share/corebox/extensions.json"
	maxExtensions = 24 // the ISO's directory has one sector
)

// An extension is one that is being built.
type extension struct {
	Name   string   `json:"name"`
	Size   int64    `json:"size"`
	SHA256 string   `json:"sha256"`
	Units  []string `json:"units,omitempty"`

	tree     *root.Tree
	packages []debian.Package // that it has files of
}

func (e *extension) source(file string) string { return filepath.Join(extensionsDir, e.Name, file) }

// extensionLists returns the list of packages of every extension, chosen or not.
func extensionLists() []string {
	lists, _ := filepath.Glob(extensionsDir + "/*/packages") // the pattern is valid
	return lists
}

// chooseExtensions takes the publisher's choice for a production image, unless the option was given.
func (b *builder) chooseExtensions() error {
	if b.extensions == nil && !b.dev {
		settings, err := publisher.Read()
		if err != nil {
			return err
		}
		if settings != nil {
			b.extensions = settings.Extensions
		}
	}
	b.extensions = slices.Compact(slices.Sorted(slices.Values(b.extensions)))
	if len(b.extensions) > maxExtensions {
		return fmt.Errorf("cannot build more than %d extensions", maxExtensions)
	}
	for _, name := range b.extensions {
		if !regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`).MatchString(name) {
			return fmt.Errorf("cannot build the extension %q: a name has up to 32 lower-case letters, digits and hyphens", name)
		}
		if list := filepath.Join(extensionsDir, name, "packages"); !slices.Contains(extensionLists(), list) {
			return fmt.Errorf("cannot build the extension %s: there is no list %s", name, list)
		}
	}
	if b.arch != arch.AMD64 && slices.Contains(b.extensions, zfs) {
		b.say("leaving out the extension %s, which is only for %s", zfs, arch.AMD64)
		b.extensions = slices.DeleteFunc(b.extensions, func(name string) bool { return name == zfs })
	}
	return nil
}

func (b *builder) extensionsOut() string { return filepath.Join(b.out, "slot/extensions") }

// addExtensions writes the images to the slot directory, and their catalog to the finished root. It
// returns the UKI's list of the modules that signing the release signs.
func (b *builder) addExtensions(s *base, system *root.Tree) (unsigned []byte, err error) {
	if err := os.RemoveAll(b.extensionsOut()); err != nil || len(b.extensions) == 0 {
		return nil, err
	}
	if err := os.Mkdir(b.extensionsOut(), 0o777); err != nil {
		return nil, err
	}
	var all []*extension
	for _, name := range b.extensions {
		e := &extension{Name: name, tree: root.NewTree()}
		if err := b.fillExtension(s, system, e); err != nil {
			return nil, fmt.Errorf("cannot build the extension %s: %w", name, err)
		}
		all = append(all, e)
	}
	if err := b.indexExtensions(s, all); err != nil {
		return nil, fmt.Errorf("cannot index the extensions' modules: %w", err)
	}
	for _, e := range all {
		digests, err := e.setAsideUnsigned(s.kernel)
		if err == nil {
			err = b.writeExtension(s, e)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot build the extension %s: %w", e.Name, err)
		}
		unsigned = append(unsigned, digests...)
	}
	return unsigned, writeCatalog(system, all)
}

// writeCatalog also adds the packages to the manifest, from which a release's changes are recorded.
func writeCatalog(system *root.Tree, all []*extension) error {
	catalog, err := json.MarshalIndent(map[string][]*extension{"extensions": all}, "", "  ")
	system.Text(catalogPath, append(catalog, '\n'))
	manifest, _ := system.Get(manifestPath)
	lines := slices.Collect(strings.Lines(string(manifest.Data)))
	for _, e := range all {
		for _, p := range e.packages {
			lines = append(lines, manifestLine(p))
		}
	}
	slices.Sort(lines)
	system.Text(manifestPath, []byte(strings.Join(slices.Compact(lines), "")))
	return err
}

// writeExtension completes the tree, and writes the image with the list of its packages beside it.
// Nothing in an image names the release, so releases share one that has not changed.
func (b *builder) writeExtension(s *base, e *extension) error {
	e.tree.Text("usr/lib/extension-release.d/extension-release.corebox-"+e.Name, []byte("ID=_any\nARCHITECTURE="+string(b.arch)+"\n"))
	var notices []byte
	for _, p := range e.packages {
		text, err := os.ReadFile(s.copyrightFile(p))
		if err == nil { // or it is a link to that of another package of the same source
			notices = fmt.Appendf(notices, "==> %s <==\n%s\n", p.Name, text)
		}
	}
	e.tree.Text("usr/share/corebox/copyright.d/"+e.Name, notices)
	for _, name := range e.tree.Names() {
		if enabled, _ := path.Match("usr/lib/systemd/system/*.target.wants/*", name); enabled {
			e.Units = append(e.Units, path.Base(name))
		}
	}
	image := filepath.Join(b.extensionsOut(), "corebox-"+e.Name+".sysext.raw")
	// udev reads the index of modules again only if its time differs from that of the root's.
	if _, err := s.mkfs(e.tree, image, root.Epoch.Add(time.Second), nil, "-zlz4hc", "-C65536"); err != nil {
		return err
	}
	data, err := os.ReadFile(image)
	if err != nil {
		return err
	}
	e.Size, e.SHA256 = int64(len(data)), fmt.Sprintf("%x", sha256.Sum256(data))
	b.say("extension %s: %.1f MiB", e.Name, float64(e.Size)/(1<<20))
	return debian.WriteLock(filepath.Join(b.extensionsOut(), e.Name+".lock"), "", e.packages)
}

// extensionPackages returns those of each extension of the slot that has been built.
func (b *builder) extensionPackages() (map[string][]debian.Package, error) {
	locks, _ := filepath.Glob(filepath.Join(b.extensionsOut(), "*.lock")) // the pattern is valid
	packages := map[string][]debian.Package{}
	for _, file := range locks {
		lock, err := debian.ReadLock(file)
		if err != nil {
			return nil, err
		}
		packages[strings.TrimSuffix(filepath.Base(file), ".lock")] = lock
	}
	return packages, nil
}

// extensionImages returns those of the slot that has been built, by their names on an ISO or an ESP.
func (b *builder) extensionImages() (map[string][]byte, error) {
	files, _ := filepath.Glob(filepath.Join(b.extensionsOut(), "*.raw")) // the pattern is valid
	images := map[string][]byte{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		images[fmt.Sprintf("%.8x.raw", sha256.Sum256(data))] = data
	}
	return images, nil
}
