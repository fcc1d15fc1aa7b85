// Package extension holds the formats of signed extensions: the catalog in a root, the files that
// name a node's extensions, and the places that have images. The release tool, the installer and the
// updater use it. It downloads and merges nothing. See docs/adr/0131-signed-extensions.md.
package extension

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Paths from the top of a root.
const (
	CatalogFile = "usr/share/corebox/extensions.json"
	ConfigDir   = "etc/corebox/extensions.d"
)

// Unit fetches and merges the extensions that ConfigDir names.
const Unit = "corebox-extensions.service"

// An Extension is an entry of the catalog. The root's hash covers it, and so its image.
type Extension struct {
	Name   string   `json:"name"`
	Size   int64    `json:"size"`
	SHA256 string   `json:"sha256"`
	Units  []string `json:"units,omitempty"` // that it enables
}

// FileName is that of the image in a release.
func (e Extension) FileName() string { return "corebox-" + e.Name + ".sysext.raw" }

// StoredName is that of the image on STATE, on an ESP and on an ISO.
func (e Extension) StoredName() string { return e.SHA256[:16] + ".raw" }

// Link is the path at which systemd-sysext finds the image, once it has been verified.
func (e Extension) Link() string { return "run/extensions/corebox-" + e.Name + ".raw" }

// Impostor returns the path of an unverified image that systemd-sysext would merge in its place, or "".
func (e Extension) Impostor(root fs.FS) string {
	for _, suffix := range []string{"", ".raw", ".sysext.raw"} {
		file := "etc/extensions/corebox-" + e.Name + suffix
		if _, err := fs.Lstat(root, file); err == nil {
			return "/" + file
		}
	}
	return ""
}

// IsMerged reports whether a node's /usr has the verified image.
func (e Extension) IsMerged(root fs.FS) bool {
	_, linkErr := fs.Lstat(root, e.Link())
	_, releaseErr := fs.Stat(root, "usr/lib/extension-release.d/extension-release.corebox-"+e.Name)
	return linkErr == nil && releaseErr == nil && e.Impostor(root) == ""
}

// A Catalog lists the extensions that a release offers.
type Catalog []Extension

// ReadCatalog returns that of a root. It is empty if the release has no extensions.
func ReadCatalog(root fs.FS) (Catalog, error) {
	text, err := fs.ReadFile(root, CatalogFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var file struct {
		Extensions Catalog `json:"extensions"`
	}
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the catalog of extensions: %w", err)
	}
	for _, e := range file.Extensions {
		isHash := len(e.SHA256) == 64 && strings.Trim(e.SHA256, "0123456789abcdef") == ""
		if CheckName(e.Name) != nil || e.Size <= 0 || !isHash {
			return nil, fmt.Errorf("cannot read the catalog of extensions: %.40q has an invalid name, size or hash", e.Name)
		}
	}
	return file.Extensions, nil
}

// Find returns the extension with a name.
func (c Catalog) Find(name string) (Extension, bool) {
	return lists.Find(c, func(e Extension) bool { return e.Name == name })
}

// Names lists those of the extensions.
func (c Catalog) Names() []string {
	return lists.Map(c, func(e Extension) string { return e.Name })
}

// CheckName admits the names that are safe in a path and in a URL.
func CheckName(name string) error {
	if !regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`).MatchString(name) {
		return fmt.Errorf("%.40q is not the name of an extension: expected up to 32 lower-case letters, digits and hyphens", name)
	}
	return nil
}

// ParseNames reads a file of ConfigDir. Beside an error it returns the names that are valid.
func ParseNames(text string) (names []string, err error) {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line, _, _ = strings.Cut(line, "#")
		for name := range strings.FieldsSeq(line) {
			if invalid := CheckName(name); invalid == nil {
				names = append(names, name)
			} else if err == nil {
				err = invalid
			}
		}
	}
	return names, err
}

// Configured returns the extensions that a node's files name, each with the paths of those files.
// An error in one place does not hide the others' names.
func Configured(root fs.FS) (named map[string][]string, err error) {
	named = map[string][]string{}
	files, _ := fs.Glob(root, ConfigDir+"/*.conf") // the pattern is valid
	for _, file := range files {
		text, readErr := fs.ReadFile(root, file)
		names, parseErr := ParseNames(string(text))
		if problem := errors.Join(readErr, parseErr); problem != nil {
			err = errors.Join(err, fmt.Errorf("cannot use /%s: %w", file, problem))
		}
		for _, name := range names {
			named[name] = append(named[name], "/"+file)
		}
	}
	return named, err
}
