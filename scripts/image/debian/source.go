package debian

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Sources downloads the source packages that binary packages were built from, and returns a
// directory for each, named NAME_VERSION. apt checks the files against the archive's signature.
func (a *Archive) Sources(packages []Package) (dirs []string, err error) {
	if err := a.update(); err != nil {
		return nil, err
	}
	var wanted []string
	for _, p := range packages {
		found, err := a.show(p.Name + "=" + p.Version)
		if len(found) == 0 {
			return nil, fmt.Errorf("cannot find the source of %s %s: %w", p.Name, p.Version, cmp.Or(err, os.ErrNotExist))
		}
		wanted = append(wanted, found[0].sourceVersion())
	}
	slices.Sort(wanted)
	listed := false
	for _, source := range slices.Compact(wanted) {
		dir := filepath.Join(a.dir, "sources", strings.NewReplacer("=", "_", ":", "-", "+", "-").Replace(source))
		dirs = append(dirs, dir)
		if _, err := os.Stat(dir); err == nil {
			continue
		}
		if !listed {
			if err := a.listSources(); err != nil {
				return nil, err
			}
			listed = true
		}
		if err := a.downloadSource(source, dir); err != nil {
			return nil, fmt.Errorf("cannot download the source %s: %w", source, err)
		}
	}
	return dirs, nil
}

// sourceVersion is NAME=VERSION. The source of a signed kernel has only signatures, so it names the kernel's.
func (s stanza) sourceVersion() string {
	name, version, _ := strings.Cut(s.sourceField, " (")
	if strings.HasPrefix(name, "linux-signed-") {
		name, version, _ = strings.Cut(s.builtUsing, " (= ")
	}
	version, _, _ = strings.Cut(version, ")")
	return cmp.Or(name, s.Name) + "=" + cmp.Or(version, s.Version)
}

// sourceOptions make apt read lists of their own.
func (a *Archive) sourceOptions() []string {
	return []string{
		"-o", "Dir::Etc::sourcelist=" + filepath.Join(a.dir, "source.list"), "-o", "Dir::State::lists=" + filepath.Join(a.dir, "source-lists"),
		"-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=",
	}
}

func (a *Archive) listSources() error {
	binaries, err := sources()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(a.dir, "source-lists/partial"), 0o777); err != nil {
		return err
	}
	list := strings.ReplaceAll("\n"+binaries, "\ndeb ", "\ndeb-src ")
	if err := os.WriteFile(filepath.Join(a.dir, "source.list"), []byte(list), 0o666); err != nil {
		return err
	}
	_, _ = a.run(a.dir, "apt-get", append([]string{"update"}, a.sourceOptions()...)...) // one archive may lack the suite
	return nil
}

func (a *Archive) downloadSource(source, dir string) error {
	partial := dir + ".partial"
	if err := os.MkdirAll(partial, 0o777); err != nil {
		return err
	}
	args := append([]string{"source", "--download-only", "--only-source", source}, a.sourceOptions()...)
	if _, err := a.run(partial, "apt-get", args...); err != nil {
		return err
	}
	return os.Rename(partial, dir)
}
