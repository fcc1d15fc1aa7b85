package release

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sigstore/sigstore/pkg/cryptoutils"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

var (
	//go:embed site/index.html
	pageTemplate string
	//go:embed site/install.sh
	scriptTemplate string
)

// checkSite admits an address that a page and a script can hold as it is.
func checkSite(address string) error {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(address, "http") || strings.ContainsAny(address, "'\"\\ ?#$`;&|<>()*") {
		return fmt.Errorf("cannot use the site %.80q: write it like https://updates.example.com/corebox", address)
	}
	return nil
}

// The files of a site.
const (
	pageFile   = "index.html"
	scriptFile = "install.sh"
	keyFile    = "targets.pem"
)

// siteMark ends the page and the script, whatever a fork makes of their templates.
const siteMark = "Written by updatectl release, which replaces this file at each change."

// setSite gives a repository an address, unless that is "".
func (r *Repository) setSite(m *manifest.Manifest, address string) error {
	if address != "" && m.Site == "" {
		if err := r.CheckSiteFiles(); err != nil {
			return err
		}
	}
	m.Site = cmp.Or(address, m.Site)
	return nil
}

// CheckSiteFiles fails if the name of the download page, the install script or the key is taken by
// somebody else's file.
func (r *Repository) CheckSiteFiles() error {
	for _, name := range []string{pageFile, scriptFile, keyFile} {
		present, err := r.readFile(name)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", r.Dir, err)
		}
		if r.isForeign(name, present) {
			return fmt.Errorf("cannot put a download page into %s: it has its own %s; move that away, or publish to a subdirectory", r.Dir, name)
		}
	}
	return nil
}

// isForeign recognizes the page and the script by siteMark, or by a line that those without the mark have.
func (r *Repository) isForeign(name string, content []byte) bool {
	switch {
	case content == nil, bytes.Contains(content, []byte(siteMark)):
		return false
	case name == pageFile:
		return !bytes.Contains(content, []byte("\n<title>Download corebox</title>\n"))
	case name == scriptFile:
		return !bytes.Contains(content, []byte("\n# Installs corebox's tools under $PREFIX"))
	}
	roots, _ := fs.Glob(os.DirFS(r.Dir), "metadata/*.root.json") // the pattern is valid
	return !slices.ContainsFunc(roots, func(name string) bool {
		root, err := readRoot(filepath.Join(r.Dir, name))
		if err != nil {
			return false
		}
		key, err := targetsKey(root)
		return err == nil && bytes.Equal(key, content)
	})
}

// siteChanges returns the files of the site that have to be written. It leaves somebody else's alone.
func (r *Repository) siteChanges(s *state) (changed []file, err error) {
	if _, servesNoPage := r.inRegistry(); servesNoPage || s.manifest.Site == "" {
		return nil, nil
	}
	files, err := siteFiles(s, r.now(), func(_ manifest.Platform, _ string, f manifest.File) string { return f.Path() })
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		present, err := r.readFile(f.name)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot read the download page: %w", err)
		case bytes.Equal(present, f.data):
		case r.isForeign(f.name, present):
			r.logf("warning: %s in %s is not corebox's, so it is not updated", f.name, r.Location())
		default:
			changed = append(changed, f)
		}
	}
	return changed, nil
}

// siteFiles returns the download page, the install script and the key. The first two follow from the
// manifest, and so offer no release that is paused or withdrawn.
func siteFiles(s *state, now time.Time, link Linker) ([]file, error) {
	if err := checkSite(s.manifest.Site); err != nil {
		return nil, err
	}
	var sections, packages strings.Builder
	for _, platform := range s.manifest.Platforms() {
		release := newestStable(s.manifest.For(platform), now)
		address := func(f manifest.File) string { return link(platform, release.Image.Version, f) }
		sections.WriteString(pageSection(platform, release, address))
		packages.WriteString(scriptCases(release, address))
	}
	key, err := targetsKey(s.root)
	if err != nil {
		return nil, err
	}
	site := strings.TrimRight(s.manifest.Site, "/")
	page := strings.NewReplacer("@SITE@", site, "@RELEASES@", cmp.Or(sections.String(), "<p>There is no stable release at the moment.</p>\n"))
	script := strings.NewReplacer("@SITE@", site, "@PACKAGES@\n", packages.String())
	return []file{
		{keyFile, key},
		{scriptFile, []byte(script.Replace(scriptTemplate) + "# " + siteMark + "\n")},
		{pageFile, []byte(page.Replace(pageTemplate) + "<!-- " + siteMark + " -->\n")},
	}, nil
}

// A Linker returns the address of a release's download. It must need no quoting in a page or a script.
type Linker func(platform manifest.Platform, version string, f manifest.File) string

// SiteOptions describe a site whose downloads are elsewhere.
type SiteOptions struct {
	Root    []byte // as in DownloadOptions
	Address string // the URL that it is served at
	Link    Linker
	// Host is called with each release that the site offers, BEFORE the site is written.
	Host func(manifest.Platform, manifest.Release) error
}

// ExportSite verifies a directory or URL as a node does, and writes its download page, its install
// script and its public keys to a directory. It is for a registry, which serves no page.
func ExportSite(ctx context.Context, location, dir string, o SiteOptions) (manifest.Manifest, error) {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root})
	if err != nil {
		return manifest.Manifest{}, err
	}
	defer func() { _ = client.Close() }()
	s, err := loadWhole(ctx, client, o.Root)
	if err != nil {
		return m, err
	}
	now := time.Now()
	s.manifest = m
	s.manifest.Site = o.Address
	files, err := siteFiles(s, now, o.Link)
	if err != nil {
		return m, err
	}
	for _, platform := range m.Platforms() {
		if release := newestStable(m.For(platform), now); hasDownloads(release) {
			if err := o.Host(platform, release); err != nil {
				return m, err
			}
		}
	}
	_, err = (&Repository{Dir: dir}).commit(change{files: append(files, file{RootFile, s.rootData})})
	return m, err
}

func targetsKey(root *rootMetadata) ([]byte, error) {
	public, err := root.Signed.Keys[root.Signed.Roles[metadata.TARGETS].KeyIDs[0]].ToPublicKey()
	if err != nil {
		return nil, err
	}
	return cryptoutils.MarshalPublicKeyToPEM(public)
}

// pageSection folds the many files of source code away.
func pageSection(platform manifest.Platform, release manifest.Release, address func(manifest.File) string) string {
	if !hasDownloads(release) {
		return ""
	}
	var downloads, sources string
	for _, f := range release.Files {
		row := fmt.Sprintf("<tr><td><a href=\"%s\">%s</a><td>%sB\n", address(f), f.Name, size.HumanSI(uint64(f.Size)))
		if strings.Contains(f.Name, ".source.") {
			sources += row
		} else {
			downloads += row
		}
	}
	section := fmt.Sprintf("<h3>%s for %s</h3>\n<table>\n%s</table>\n", html.EscapeString(release.Image.Version), platform, downloads)
	if sources != "" {
		section += "<details><summary>Source code</summary><table>\n" + sources + "</table></details>\n"
	}
	return section
}

// scriptCases returns the branches of the script's case statement, by `uname -sm`.
func scriptCases(release manifest.Release, address func(manifest.File) string) (cases string) {
	for _, host := range [][2]string{{"Linux x86_64", "linux-amd64"}, {"Linux aarch64", "linux-arm64"}, {"Darwin x86_64", "darwin-amd64"}, {"Darwin arm64", "darwin-arm64"}} {
		if f, found := findFile(release, "-"+host[1]+".tar.gz"); found {
			cases += fmt.Sprintf("\t'%s') file=%s sum=%s ;;\n", host[0], address(f), f.SHA256)
		}
	}
	return cases
}
