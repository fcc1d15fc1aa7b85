package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// publisherFile comes with the tools of a published release. Its path is relative to the binary.
const publisherFile = "../share/corebox/publisher.json"

// An origin is where the version to install comes from.
type origin struct {
	image                             string
	repository, root, release, flavor string
}

func (f *origin) declare(o *cli.Options) {
	o.Value(&f.image, 0, "image", "FILE", "with --disk: install this raw image, which may be compressed; - is standard input")
	o.Value(&f.repository, 0, "repository", "LOCATION", "with --disk: install a release from this URL, directory or bundle (default, except on a node: the publisher's)")
	o.Value(&f.root, 0, "root", "FILE", "the repository's trusted root.json")
	o.Value(&f.release, 0, "release", "VERSION", "the release to install (default: the newest stable one)")
	o.Value(&f.flavor, 0, "flavor", "NAME", "the release's flavor: default or metal")
}

func (f origin) check() error {
	switch {
	case f.image != "" && f != origin{image: f.image}:
		return cli.Usagef("expected either --image, or a repository's options")
	case !slices.Contains([]string{"", "default", "metal"}, f.flavor):
		return cli.Usagef("unknown flavor %q; use default or metal", f.flavor)
	}
	return nil
}

// isRunning reports whether a node is to install the version that it runs.
func (f origin) isRunning() bool {
	text, _ := os.ReadFile("/usr/lib/os-release") // a host without one is no node
	return f == origin{} && slices.Contains(strings.Fields(string(text)), "ID=corebox")
}

func (f origin) open(say func(string)) (*installer.Source, error) {
	switch {
	case f.isRunning():
		return installer.Running()
	case f.image != "":
		return f.openImage(say)
	}
	o := release.DownloadOptions{Platform: manifest.Platform(string(arch.Host()) + "/" + cmp.Or(f.flavor, "default")), Version: f.release}
	o.Review = func(r manifest.Release, _ manifest.Manifest) error {
		say("downloading " + release.Name(o.Platform, r.Image.Version))
		return nil
	}
	var err error
	if f.repository == "" {
		f.repository, o.Root, err = readPublisher()
	}
	if err == nil && f.root != "" {
		o.Root, err = os.ReadFile(f.root)
	}
	if err != nil {
		return nil, err
	}
	return installer.FromRepository(context.Background(), f.repository, o)
}

// openImage leaves the file open: the source reads from it until the process ends.
func (f origin) openImage(say func(string)) (*installer.Source, error) {
	file := os.Stdin
	var err error
	if f.image != "-" {
		file, err = os.Open(f.image)
	}
	if err != nil {
		return nil, cli.Cannot("open", f.image, err)
	}
	say("checking the image")
	source, err := installer.FromImage(file)
	if err != nil {
		return nil, fmt.Errorf("cannot install %s: %w", f.image, err)
	}
	return source, nil
}

func readPublisher() (url string, root []byte, err error) {
	self, err := os.Executable()
	if err != nil {
		return "", nil, err
	}
	file := filepath.Join(filepath.Dir(self), publisherFile)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, cli.Usagef("cannot tell what to install: this binary came from no publisher; pass --image FILE or --repository LOCATION")
	}
	var publisher struct {
		URL  string
		Root json.RawMessage
	}
	if err == nil {
		err = json.Unmarshal(text, &publisher)
	}
	if err != nil {
		return "", nil, fmt.Errorf("cannot read %s: %w", file, err)
	}
	return publisher.URL, publisher.Root, nil
}
