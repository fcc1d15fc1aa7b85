package manifest

import (
	"fmt"
	"strings"
)

// A File is a download for people that belongs to a release: an image, a package, source code.
// Nodes read only the images of extensions.
type File struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	KeyID  string `json:"keyid,omitempty"` // of a detached signature: the TUF key that made it
}

// Path is where a repository has the file. Releases share a file that has not changed.
func (f File) Path() string { return fmt.Sprintf("files/%.16s/%s", f.SHA256, f.Name) }

// Validate admits only names that need no quoting in a URL, a page or a script.
func (f File) Validate() error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._~-"
	plain := f.Name != "" && len(f.Name) <= 200 && strings.Trim(f.Name, allowed) == "" && !strings.ContainsAny(f.Name[:1], ".-~")
	if !plain || f.Size < 0 || !isHash(f.SHA256) {
		return fmt.Errorf("the file %.100q has an invalid size, hash or name: use up to 200 letters, digits and '._~-'", f.Name)
	}
	return nil
}

// AdvisorySuffix ends the name of a file that is the OSV record of a vulnerability in its release. The
// name begins with the record's ID. A publisher adds such a file at any time, so checksums leave it out.
const AdvisorySuffix = ".osv.json"

// IsAdvisory reports whether the file's name has AdvisorySuffix.
func (f File) IsAdvisory() bool { return strings.HasSuffix(f.Name, AdvisorySuffix) }

// IsExtension reports whether the file is the image of an extension. The release's root has its hash,
// so checksums leave it out.
func (f File) IsExtension() bool {
	return strings.HasPrefix(f.Name, "corebox-") && strings.HasSuffix(f.Name, ".sysext.raw")
}

// Vulnerabilities returns the IDs of those that the publisher has found in a release.
func (r Release) Vulnerabilities() (ids []string) {
	for _, f := range r.Files {
		if f.IsAdvisory() {
			ids = append(ids, strings.TrimSuffix(f.Name, AdvisorySuffix))
		}
	}
	return ids
}
