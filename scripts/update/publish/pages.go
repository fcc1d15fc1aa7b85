package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

const (
	pagesDir  = "build/pages"
	manualDir = "build/manual"
)

// A storefront shows a channel on GitHub. It only reads the channel, and needs no key.
type storefront struct {
	github
	settings publisher.Settings
	releases map[string]githubRelease // by tag
}

type githubRelease struct {
	Tag    string `json:"tag_name"`
	Draft  bool
	Assets []githubAsset
}

type githubAsset struct{ Name, Digest string }

func (r *run) pages() error {
	settings, err := readSettings()
	if err != nil {
		return err
	}
	if settings.GitHub == "" {
		return errors.New("cannot publish to GitHub without a repository there: run make publisher GITHUB=OWNER/NAME")
	}
	s := storefront{github: github{r, settings.GitHub}, settings: settings, releases: map[string]githubRelease{}}
	lapsing := s.keepSchedules() // also while the channel cannot be read
	return errors.Join(lapsing, s.update())
}

// keepSchedules enables the daily workflows once more, which restarts the 60 days after which GitHub
// disables the schedules of an idle repository. One that its owner has disabled stays so.
func (s storefront) keepSchedules() error {
	for _, name := range jobNames() {
		path := "/actions/workflows/" + name + ".yml"
		workflow, err := getOne[struct{ State string }](s.github, path)
		if err == nil && workflow.State != "disabled_manually" {
			err = s.send("PUT", path+"/enable", "{}")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s storefront) update() error {
	site, err := getOne[githubPages](s.github, "/pages")
	if err != nil {
		return err
	}
	listed, err := get[[]githubRelease](s.github, "/releases")
	if err != nil {
		return err
	}
	for _, r := range slices.Concat(listed...) {
		s.releases[r.Tag] = r
	}
	if err := os.RemoveAll(pagesDir); err != nil {
		return err
	}
	o := release.SiteOptions{Root: s.settings.Root, Address: site.URL, Link: s.link, Host: s.host}
	m, err := release.ExportSite(s.terminal.Context(), s.settings.URL, pagesDir, o)
	if err := errors.Join(err, s.hideStopped(m)); err != nil {
		return err
	}
	if _, err := os.Stat(manualDir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.CopyFS(pagesDir+"/manual", os.DirFS(manualDir))
}

// tagOf gives each platform a Release of its own, because their files have the same names.
func tagOf(platform manifest.Platform, version string) string {
	return strings.NewReplacer("/", "-", "~", "-").Replace("stable-" + version + "-" + string(platform))
}

// assetName lacks the one character of a file's name that GitHub would replace.
func assetName(f manifest.File) string { return strings.ReplaceAll(f.Name, "~", ".") }

func (s storefront) link(platform manifest.Platform, version string, f manifest.File) string {
	return fmt.Sprintf("https://github.com/%s/releases/download/%s/%s", s.name, tagOf(platform, version), assetName(f))
}

// host fills a Release while it is a draft, and so completes one that was interrupted.
func (s storefront) host(platform manifest.Platform, r manifest.Release) error {
	version := r.Image.Version
	tag := tagOf(platform, version)
	present, exists := s.releases[tag]
	if !exists {
		notes := fmt.Sprintf("The downloads of %s on the channel stable. Its source code is in the files *.source.tar*; the tag names no particular commit.", release.Name(platform, version))
		if _, err := s.gh("", "release", "create", tag, "--draft", "--title", fmt.Sprintf("corebox %s for %s", version, platform), "--notes", notes); err != nil {
			return err
		}
	}
	for _, f := range r.Files {
		if slices.Contains(present.Assets, githubAsset{assetName(f), "sha256:" + f.SHA256}) {
			continue
		}
		if err := s.upload(tag, f, release.FileOptions{Root: s.settings.Root, Platform: platform, Version: version, Suffix: f.Name}); err != nil {
			return err
		}
	}
	if exists && !present.Draft {
		return nil
	}
	_, err := s.gh("", "release", "edit", tag, "--draft=false", fmt.Sprint("--latest=", platform == s.settings.Platforms[0]))
	return err
}

func (s storefront) upload(tag string, f manifest.File, o release.FileOptions) error {
	s.terminal.Logf("uploading %s to %s", f.Name, tag)
	file, err := release.SaveFile(s.terminal.Context(), s.settings.URL, filepath.Join(s.terminal.TempDir(), assetName(f)), o)
	if err != nil {
		return err
	}
	_, err = s.gh("", "release", "upload", tag, file, "--clobber")
	return errors.Join(err, os.Remove(file))
}

// hideStopped makes a draft again of each Release that is withdrawn, or paused on stable.
func (s storefront) hideStopped(m manifest.Manifest) error {
	for platform, r := range m.All() {
		present, exists := s.releases[tagOf(platform, r.Image.Version)]
		isStopped := r.Withdrawn != "" || r.Channels[stable].Paused
		if !exists || present.Draft || !isStopped {
			continue
		}
		if _, err := s.gh("", "release", "edit", present.Tag, "--draft=true"); err != nil {
			return err
		}
	}
	return nil
}
