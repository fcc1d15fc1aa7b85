package observe

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// findPostgres comes AFTER inspectData.
func (v observation) findPostgres() {
	v.Postgres = map[string][]string{}
	isCompared := func(s spec.Service) bool { return s.Changed && s.Postgres != "" }
	if v.Purpose != spec.Trial || !slices.ContainsFunc(v.Services, isCompared) {
		return
	}
	for _, p := range v.Places() {
		if _, isKnown := v.Postgres[p.Location]; !isKnown && v.Written[p.Location] {
			v.Postgres[p.Location] = VersionsOfPostgres(p.Path)
		}
	}
}

// VersionsOfPostgres returns the major versions of the data directories in a tree, down to two levels below its top. It follows no link.
func VersionsOfPostgres(top string) (versions []string) {
	_ = filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error { // it returns no error
		if err != nil || !entry.IsDir() {
			return nil
		}
		version := readVersion(filepath.Join(name, "PG_VERSION"))
		if version != "" {
			versions = append(versions, version)
		}
		if version != "" || strings.Count(strings.TrimPrefix(name, top), "/") == 2 {
			return fs.SkipDir
		}
		return nil
	})
	return versions
}

// readVersion returns "" for any other file or content, which a container may have chosen.
func readVersion(name string) string {
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()            // it was only read
	text, _ := io.ReadAll(io.LimitReader(file, 8)) // a part is no version
	version := strings.TrimSpace(string(text))
	if isVersion, _ := regexp.MatchString(`^\d\d?(\.\d)?$`, version); !isVersion { // the pattern is valid
		return ""
	}
	return version
}
