package starter

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// unitDirs have the services that the host's owner has written, and those that are generated from Quadlet files.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/generator"}

// Digests has a digest of the file that defines each of the owner's services, by the name of the service or of its template.
type Digests map[string]string

// ReadDigests returns the digests of the host whose files are below root.
func ReadDigests(root string) Digests {
	all := Digests{}
	for _, dir := range unitDirs {
		entries, _ := os.ReadDir(filepath.Join(root, dir)) // the host may have no systemd
		for _, entry := range entries {
			if name := entry.Name(); strings.HasSuffix(name, ".service") {
				all[name] = digestOf(root, name)
			}
		}
	}
	return all
}

// IsUnchanged takes a result of OfPeer.
func (d Digests) IsUnchanged(root, service string) bool {
	if _, isListed := d[service]; !isListed {
		service = templateOf(service)
	}
	return d[service] != "" && d[service] == digestOf(root, service)
}

// digestOf returns "" for a service without a file. Of a generated service it takes the source, which no release changes.
func digestOf(root, service string) string {
	for _, dir := range unitDirs {
		text, err := os.ReadFile(filepath.Join(root, dir, service))
		if _, rest, isGenerated := strings.Cut(string(text), "\nSourcePath="); isGenerated {
			source, _, _ := strings.Cut(rest, "\n")
			text, err = os.ReadFile(filepath.Join(root, source))
		}
		if err == nil {
			return fmt.Sprintf("%x", sha256.Sum256(text))
		}
	}
	return ""
}
