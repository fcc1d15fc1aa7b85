package release

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// A candidate is a slot directory that is about to be published.
type candidate struct {
	dir         string
	image       payload.Image
	platform    manifest.Platform
	development bool
}

func (c candidate) name() string { return Name(c.platform, c.image.Version) }

func inspect(slotDir string) (c candidate, err error) {
	c.dir = slotDir
	c.image, err = payload.Describe(slotDir)
	if err != nil {
		return c, err
	}
	kernel, err := os.Open(filepath.Join(slotDir, "corebox.efi"))
	if err != nil {
		return c, err
	}
	defer func() { _ = kernel.Close() }()
	parameters, err := uki.Read(kernel, ".cmdline")
	if err != nil {
		return c, err
	}
	c.development = slices.Contains(strings.Fields(string(parameters)), "corebox.dev")
	osRelease, err := uki.Read(kernel, ".osrel")
	if err != nil {
		return c, err
	}
	c.platform, err = manifest.PlatformOf(osRelease)
	return c, err
}

// components are the versions of what an image is made of, by name.
type components struct{ packages, modules map[string]string }

// readComponents reads the root file system itself, so that the result is true to the signed
// bytes, also for the images of earlier releases.
func readComponents(slotDir string) (c components, err error) {
	image, err := os.Open(filepath.Join(slotDir, "root.erofs"))
	if err != nil {
		return c, err
	}
	defer func() { _ = image.Close() }()
	root, err := erofs.Open(image)
	if err != nil {
		return c, fmt.Errorf("cannot read the root file system: %w", err)
	}
	packages, err := fs.ReadFile(root, "usr/share/corebox/manifest")
	if err != nil {
		return c, err
	}
	binary, err := fs.ReadFile(root, "usr/bin/corebox")
	if err != nil {
		return c, err
	}
	build, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		return c, fmt.Errorf("cannot list the modules of /usr/bin/corebox: %w", err)
	}
	return components{packages: packageVersions(string(packages)), modules: moduleVersions(build)}, nil
}

// packageVersions reads lines of NAME VERSION SHA256.
func packageVersions(list string) map[string]string {
	versions := map[string]string{}
	for line := range strings.Lines(list) {
		if fields := strings.Fields(line); len(fields) >= 2 {
			versions[stableName(fields[0])] = fields[1]
		}
	}
	return versions
}

// stableName takes the version out of a kernel's name, as in linux-image-6.12.1+deb13-amd64, so
// that a new kernel is an update and not a removal and an addition.
func stableName(name string) string {
	rest, isKernel := strings.CutPrefix(name, "linux-image-")
	version, flavor, versioned := strings.Cut(rest, "-")
	if isKernel && versioned && strings.Contains(version, ".") {
		return "linux-image-" + flavor
	}
	return name
}

func moduleVersions(build *buildinfo.BuildInfo) map[string]string {
	goVersion, _, _ := strings.Cut(build.GoVersion, " ") // experiments follow
	versions := map[string]string{"stdlib": goVersion}
	for _, module := range build.Deps {
		versions[module.Path] = module.Version
		if module.Replace != nil {
			versions[module.Path] = module.Replace.Version
		}
	}
	return versions
}

func (c components) since(version string, old components) *manifest.Changes {
	return &manifest.Changes{Since: version, Packages: manifest.Diff(old.packages, c.packages), Modules: manifest.Diff(old.modules, c.modules)}
}
