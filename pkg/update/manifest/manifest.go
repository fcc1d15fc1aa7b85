// Package manifest is the list of releases in an update repository: their images, their
// payloads and their rollout on each channel. It does no I/O and checks no signature: the
// manifest is a TUF target, which package release signs and package tufclient verifies.
// docs/publishing/repository-format.md specifies the format.
//
// This package is meant for other programs too: see docs/development/go-library.md.
package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

const (
	// Format is the version of the format. Fields that a node may ignore are added
	// without changing it.
	Format = 1
	// Target is the manifest's name among the TUF targets.
	Target = "manifest.json"
	// MaxSize is the size limit of an encoded manifest, in bytes.
	MaxSize = 4 << 20
)

// A Manifest lists releases, OLDEST first. A node narrows it to its platform with For.
type Manifest struct {
	Format   int       `json:"format"`
	Releases []Release `json:"releases"` // of DefaultPlatform only
	// OtherPlatforms has the releases of the rest. Signed manifests have this form.
	OtherPlatforms map[Platform][]Release `json:"otherPlatforms,omitempty"`
	Pruned         []Pruned               `json:"pruned,omitempty"`
	Site           string                 `json:"site,omitempty"` // the URL of the download page, if there is one
}

// A Release is one version. Its bits are the same on every channel.
type Release struct {
	Image     payload.Image      `json:"image"`
	Payloads  []Payload          `json:"payloads"`
	Required  bool               `json:"required,omitempty"`  // older nodes must pass through it
	Withdrawn string             `json:"withdrawn,omitempty"` // the reason; "" if it is not withdrawn
	Channels  map[string]Rollout `json:"channels,omitempty"`

	Rollback    *Rollback `json:"rollback,omitempty"`    // only if it is withdrawn
	Changes     *Changes  `json:"changes,omitempty"`     // nil if they are not known
	Development bool      `json:"development,omitempty"` // its console needs no login
	Files       []File    `json:"files,omitempty"`
}

// A Payload is one way to install a release.
type Payload struct {
	From string       `json:"from,omitempty"` // root hash of a delta's source; "" for the full payload
	Path string       `json:"path"`           // name of the TUF target
	Info payload.Info `json:"info"`
}

// Find returns the release with a version.
func (m Manifest) Find(version string) (Release, bool) {
	return lists.Find(m.Releases, func(r Release) bool { return r.Image.Version == version })
}

// Payload returns the delta from a root hash, or for "" the full payload, which every
// valid release has.
func (r Release) Payload(from string) (Payload, bool) {
	return lists.Find(r.Payloads, func(p Payload) bool { return p.From == from })
}

// Parse decodes and validates a manifest. It ignores unknown fields: the oldest node must
// still be able to read the manifest that leads to its successor.
func Parse(data []byte) (Manifest, error) {
	var m Manifest
	err := json.Unmarshal(data, &m)
	if err == nil || m.Format > Format {
		err = m.Validate()
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("cannot read the manifest: %w", err)
	}
	return m, nil
}

// Validate checks what readers of a manifest rely on.
func (m Manifest) Validate() error {
	if m.Format != Format {
		return fmt.Errorf("it has format %d, and this version of corebox reads format %d", m.Format, Format)
	}
	if err := validateReleases(m.Releases); err != nil {
		return err
	}
	return m.validateOtherPlatforms()
}

func validateReleases(releases []Release) error {
	for i, r := range releases {
		if err := ValidVersion(r.Image.Version); err != nil {
			return err
		}
		if i > 0 && esp.CompareVersions(releases[i-1].Image.Version, r.Image.Version) >= 0 {
			return fmt.Errorf("release %s is repeated or out of order", r.Image.Version)
		}
		if err := r.validate(); err != nil {
			return fmt.Errorf("release %s: %w", r.Image.Version, err)
		}
	}
	return nil
}

func (r Release) validate() error {
	if !isHash(r.Image.RootHash) {
		return errors.New("invalid root hash")
	}
	if _, ok := r.Payload(""); !ok {
		return errors.New("no full payload")
	}
	for _, p := range r.Payloads {
		validPath := fs.ValidPath(p.Path) && p.Path != "."
		validSource := p.From == "" || isHash(p.From)
		if !validPath || !validSource || p.Info.Size <= 0 || !isHash(p.Info.SHA256) {
			return fmt.Errorf("payload %.100q has an invalid path, size or hash", p.Path)
		}
	}
	for _, f := range r.Files {
		if err := f.Validate(); err != nil {
			return err
		}
	}
	for name, rollout := range r.Channels {
		if err := ValidChannel(name); err != nil {
			return err
		}
		if err := validWaves(rollout.Waves); err != nil {
			return err
		}
	}
	if err := r.validateRollback(); err != nil {
		return err
	}
	return r.validateChanges()
}

func isHash(s string) bool { return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == "" }
