package data

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
)

// This file has what is wrong with a destination in ways that restic does not notice, or reports unsafely.

// usedDestinationsDir has an empty file for each directory in which the node has opened a repository of the cluster's backups.
const usedDestinationsDir = "/var/lib/corebox/backup-destinations"

// destinationMark returns "" unless the repository is in a directory of the cluster's backups.
func (r *repository) destinationMark() string {
	if !r.IsInherited || !r.IsInDirectory() {
		return ""
	}
	return filepath.Join(r.local.Root, usedDestinationsDir, fmt.Sprintf("%x", sha256.Sum256([]byte(path.Dir(r.Repository)))))
}

// noteDestination cannot fail a backup, and the next backup tries again.
func (r *repository) noteDestination() {
	if mark := r.destinationMark(); mark != "" && os.MkdirAll(filepath.Dir(mark), 0o700) == nil {
		_ = os.WriteFile(mark, nil, 0o600)
	}
}

// checkDestination fails if a directory that had repositories has none, as the mount point of a missing disk.
func (r *repository) checkDestination() error {
	if mark := r.destinationMark(); mark == "" || !observe.Exists(mark) {
		return nil
	}
	dir := path.Dir(r.Repository)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	isRepository := func(entry os.DirEntry) bool { return observe.Exists(path.Join(dir, entry.Name(), "config")) }
	if slices.ContainsFunc(entries, isRepository) {
		return nil
	}
	return fmt.Errorf("%s no longer has any repository; mount its disk, or set the destination again with 'appctl backups' to start anew", dir)
}

// checkRESTURL keeps a URL from restic if that would print it, or parts of it, with its password.
func checkRESTURL(repository string) error {
	address, isREST := strings.CutPrefix(repository, "rest:")
	if !isREST || !strings.Contains(address, "@") {
		return nil
	}
	if parsed, err := url.Parse(address); err != nil || !strings.HasPrefix(address[len(parsed.Scheme):], "://") {
		return errors.New("the repository's URL is invalid; use rest:https://USER:PASSWORD@HOST/PATH, and percent-encode special characters in the password, such as %2F for /")
	}
	return nil
}

var logins = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`://\S*@`) })

// withoutLogins is for a URL that passes checkRESTURL because its password looks like a port and a path, as 123/abc does.
func withoutLogins(text string) string { return logins().ReplaceAllString(text, "://***@") }
