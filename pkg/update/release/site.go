package release

import (
	"cmp"
	_ "embed"
	"fmt"
	"html"
	"net/url"
	"strings"

	"github.com/sigstore/sigstore/pkg/cryptoutils"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/size"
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

// writeSite writes the download page and the install script of a repository that has a site. Both
// follow from the manifest, and so offer no release that is paused or withdrawn.
func (r *Repository) writeSite(s *state) error {
	if s.manifest.Site == "" {
		return nil
	}
	if err := checkSite(s.manifest.Site); err != nil {
		return err
	}
	var sections, packages strings.Builder
	for _, platform := range s.manifest.Platforms() {
		release := newestStable(s.manifest.For(platform), r.now())
		sections.WriteString(pageSection(platform, release))
		packages.WriteString(scriptCases(release))
	}
	key, err := targetsKey(s.root)
	if err != nil {
		return err
	}
	site := strings.TrimRight(s.manifest.Site, "/")
	page := strings.NewReplacer("@SITE@", site, "@RELEASES@", cmp.Or(sections.String(), "<p>There is no stable release at the moment.</p>\n"))
	script := strings.NewReplacer("@SITE@", site, "@PACKAGES@\n", packages.String())
	for _, f := range []file{{"targets.pem", key}, {"install.sh", []byte(script.Replace(scriptTemplate))}, {"index.html", []byte(page.Replace(pageTemplate))}} {
		if err := r.write(f.name, f.data); err != nil {
			return fmt.Errorf("cannot update the download page, although the change is published; run 'updatectl release refresh': %w", err)
		}
	}
	return nil
}

func targetsKey(root *rootMetadata) ([]byte, error) {
	public, err := root.Signed.Keys[root.Signed.Roles[metadata.TARGETS].KeyIDs[0]].ToPublicKey()
	if err != nil {
		return nil, err
	}
	return cryptoutils.MarshalPublicKeyToPEM(public)
}

// pageSection folds the many files of source code away.
func pageSection(platform manifest.Platform, release manifest.Release) string {
	if len(release.Files) == 0 {
		return ""
	}
	var downloads, sources string
	for _, f := range release.Files {
		row := fmt.Sprintf("<tr><td><a href=\"%s\">%s</a><td>%sB\n", f.Path(), f.Name, size.HumanSI(uint64(f.Size)))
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
func scriptCases(release manifest.Release) (cases string) {
	for _, host := range [][2]string{{"Linux x86_64", "linux-amd64"}, {"Linux aarch64", "linux-arm64"}, {"Darwin x86_64", "darwin-amd64"}, {"Darwin arm64", "darwin-arm64"}} {
		if f, found := findFile(release, "-"+host[1]+".tar.gz"); found {
			cases += fmt.Sprintf("\t'%s') file=%s sum=%s ;;\n", host[0], f.Path(), f.SHA256)
		}
	}
	return cases
}
