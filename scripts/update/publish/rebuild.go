package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

const rebuildDir = "build/rebuild"

// rebuild takes the code from this clone's history, and from the publisher only the locks and
// the names of the commit, of Go's version and of modules' updates. apt checks the locks against
// Debian's signature, and go the modules against its checksum database.
func (r *run) rebuild() error {
	settings, err := readSettings()
	if err != nil {
		return err
	}
	platform, err := r.platform()
	if err != nil {
		return err
	}
	if err := os.RemoveAll(rebuildDir); err != nil {
		return err
	}
	from, err := r.readParameters(settings, platform, r.version)
	if err != nil {
		return err
	}
	r.version = from.Version
	r.step("Rebuilding %s from commit %.12s with %s", release.Name(platform, from.Version), from.Commit, from.Go)
	source := rebuildDir + "/source"
	if err := r.checkOut(settings, platform, from.Commit, source); err != nil {
		return err
	}
	r.toolchain = from.Go
	if err := r.updateModules(source, from.Modules); err != nil {
		return err
	}
	if err := os.Setenv("COREBOX_DEBIAN_SNAPSHOT", "1"); err != nil {
		return err
	}
	if err := useSourceDate(from.SourceDate); err != nil {
		return err
	}
	if err := r.command("make", "-C", source, "build", "ARCH="+string(r.arch), "VERSION="+from.Version); err != nil {
		return err
	}
	built, err := r.buildSlot(source, rebuildDir+"/built", from.Version, from.Extra)
	if err != nil {
		return err
	}
	m, err := release.Verify(r.terminal.Context(), settings.URL, release.VerifyOptions{Root: settings.Root, MetadataOnly: true})
	if err != nil {
		return err
	}
	published, _ := m.For(platform).Find(from.Version)
	if built != published.Image {
		return fmt.Errorf("%s is NOT what its source builds; the rebuilt files are in %s/built/slot\npublished: %+v\nrebuilt:   %+v", from.Version, rebuildDir, published.Image, built)
	}
	r.terminal.Logf("\n%s is what its source builds: the root (hash %s), the kernel image and the bootloader are the same bytes.", from.Version, built.RootHash)
	return nil
}

func (r *run) download(settings publisher.Settings, platform manifest.Platform, version, name string) ([]byte, error) {
	o := release.FileOptions{Root: settings.Root, Platform: platform, Version: version, Suffix: name}
	file, err := release.DownloadFile(r.terminal.Context(), settings.URL, rebuildDir, o)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(file)
}

// readParameters admits nothing that would be an option or another program to git, make or go.
func (r *run) readParameters(settings publisher.Settings, platform manifest.Platform, version string) (parameters, error) {
	text, err := r.download(settings, platform, version, provenanceFile)
	if err != nil {
		return parameters{}, err
	}
	var s statement
	err = json.Unmarshal(text, &s)
	p := s.Predicate.BuildDefinition.ExternalParameters
	plain := regexp.MustCompile(`^[0-9a-f]{40,64} go1\.[0-9a-z.]+$`).MatchString(p.Commit + " " + p.Go)
	plain = plain && !slices.ContainsFunc(p.Modules, func(update string) bool { return !isModuleUpdate(update) })
	isAsked := version == "" || version == p.Version
	if err != nil || !plain || !isAsked || manifest.ValidVersion(p.Version) != nil || !filepath.IsLocal("./"+p.Extra) {
		return p, fmt.Errorf("cannot use the release's %s: it is malformed, or that of another version", provenanceFile)
	}
	return p, nil
}

func (r *run) checkOut(settings publisher.Settings, platform manifest.Platform, commit, dir string) error {
	// The caches of packages are shared: a package is found there by its hash.
	const script = `git cat-file -e "$1^{commit}" || { echo "cannot find commit $1: fetch the publisher's branch" >&2; exit 1; }
		mkdir -p "$2/build" build/apt build/apt-arm64
		git archive "$1" | tar -x -C "$2"
		ln -s "$PWD/build/apt" "$PWD/build/apt-arm64" "$2/build"`
	if err := r.command("sh", "-ec", script, "sh", commit, dir); err != nil {
		return err
	}
	for _, a := range arch.All() {
		lock, err := r.download(settings, platform, r.version, filepath.Base(debian.LockFile(a)))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, debian.LockFile(a)), lock, 0o666); err != nil {
			return err
		}
	}
	return nil
}
