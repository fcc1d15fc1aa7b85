package debian

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Fetch makes sure that every pinned package lies unpacked below the archive's folder,
// and returns what is really used: when the archive has replaced a pinned version, the
// current one of everything that is built from the same source. warn hears of it. An older
// version is never substituted, and none at all if COREBOX_DEBIAN_EXACT is set.
func (a *Archive) Fetch(lock []Package, warn func(string)) ([]Package, error) {
	used, missing := []Package{}, []Package{}
	for _, p := range lock {
		if _, err := os.Stat(a.Dir(p)); err != nil {
			missing = append(missing, p)
		}
		used = append(used, p)
	}
	if len(missing) == 0 {
		return used, nil
	}
	if err := a.update(); err != nil {
		return nil, err
	}
	gone, sources, err := a.gone(lock, missing)
	if err != nil {
		return nil, err
	}
	for i, p := range used {
		if !gone[sources[p.Asked()]] {
			continue
		}
		used[i], err = a.substitute(p)
		if err != nil {
			return nil, err
		}
		if used[i] != p {
			warn(fmt.Sprintf("%s %s is no longer in the archive; using %s %s ('make lock' pins it)", p.Name, p.Version, used[i].Name, used[i].Version))
		}
	}
	return used, a.download(used)
}

// substitute returns the current version of a pinned package, if a build may use it instead.
func (a *Archive) substitute(pinned Package) (Package, error) {
	current, err := a.Current(pinned.Asked())
	if err != nil {
		return Package{}, fmt.Errorf("cannot get or replace %s %s: %w", pinned.Name, pinned.Version, err)
	}
	if current[0] == pinned {
		return pinned, nil
	}
	if !Older(pinned.Version, current[0].Version) {
		return Package{}, fmt.Errorf("cannot get %s %s with its pinned SHA-256, and the archive's %s is no newer: the mirror is out of date, or the lock was edited", pinned.Name, pinned.Version, current[0].Version)
	}
	if os.Getenv("COREBOX_DEBIAN_EXACT") != "" {
		return Package{}, fmt.Errorf("cannot get %s %s: Debian has replaced it with %s, and a release is built from the lock exactly; run 'make lock'", pinned.Name, pinned.Version, current[0].Version)
	}
	return current[0], nil
}

// gone returns the sources of which the archive has a missing package no more, and the
// source that each package of the lock is built from.
func (a *Archive) gone(lock, missing []Package) (gone map[string]bool, sources map[string]string, err error) {
	var asked, names []string
	for _, p := range lock {
		asked, names = append(asked, p.Asked()), append(names, p.Name)
	}
	current, err := a.show(append([]string{"--no-all-versions"}, asked...)...)
	if err != nil {
		return nil, nil, err
	}
	sources = map[string]string{}
	for _, s := range current {
		sources[s.Name] = s.source
	}
	// apt-cache fails when the name of a pinned kernel is gone: so is that kernel then.
	all, _ := a.show(names...)
	gone = map[string]bool{}
	for _, p := range missing {
		if !slices.ContainsFunc(all, func(s stanza) bool { return s.SHA256 == p.SHA256 }) {
			gone[sources[p.Asked()]] = true
		}
	}
	return gone, sources, nil
}

// Dir is where a package lies unpacked.
func (a *Archive) Dir(p Package) string {
	version := strings.ReplaceAll(p.Version, ":", "%3a") // a colon would split a library path
	return filepath.Join(a.dir, "unpacked", p.Name+"_"+version+"_"+p.SHA256[:12])
}

func (a *Archive) download(packages []Package) error {
	download, err := os.MkdirTemp(a.dir, "download")
	if err != nil {
		return err
	}
	defer os.RemoveAll(download)
	args, missing := []string{"download"}, []Package{}
	for _, p := range packages {
		if _, err := os.Stat(a.Dir(p)); err != nil {
			args = append(args, p.Name+"="+p.Version)
			missing = append(missing, p)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if _, err := a.run(download, "apt-get", args...); err != nil {
		return err
	}
	for _, p := range missing {
		files, err := filepath.Glob(filepath.Join(download, p.Name+"_"+strings.ReplaceAll(p.Version, ":", "%3a")+"_*.deb"))
		if err != nil || len(files) != 1 {
			return fmt.Errorf("cannot find the package that apt downloaded for %s %s", p.Name, p.Version)
		}
		if err := a.unpack(p, files[0]); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) unpack(p Package, deb string) error {
	f, err := os.Open(deb)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != p.SHA256 {
		return fmt.Errorf("cannot use %s %s: its SHA-256 is %s, and %s is expected", p.Name, p.Version, got, p.SHA256)
	}
	if err := os.MkdirAll(filepath.Join(a.dir, "unpacked"), 0o777); err != nil {
		return err
	}
	dir := deb + ".unpacked"
	if out, err := exec.Command("dpkg-deb", "-x", deb, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot unpack %s: %w\n%s", deb, err, out)
	}
	return os.Rename(dir, a.Dir(p))
}
