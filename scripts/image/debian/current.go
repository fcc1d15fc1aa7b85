package debian

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const securityHint = "set COREBOX_DEBIAN_SECURITY_MIRROR to the URL of a mirror of debian-security"

// updateSecurity succeeds if any security archive of a sources.list delivers its list NOW. A
// plain apt-get update only warns when one fails, and keeps using the list of an earlier day.
func (a *Archive) updateSecurity(sources string) error {
	var failures error
	for line := range strings.Lines(sources) {
		if !strings.Contains(line, " "+Suite+"-security ") {
			continue
		}
		list := filepath.Join(a.dir, "security.list")
		if err := os.WriteFile(list, []byte(line), 0o666); err != nil {
			return err
		}
		_, err := a.run(a.dir, "apt-get", "update", "--no-list-cleanup", "-o", "Dir::Etc::sourcelist="+list,
			"-o", "APT::Update::Error-Mode=any", "-o", "pkgCacheFile::Generate=false")
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, err)
	}
	return fmt.Errorf("cannot read Debian's security archive; %s: %w", securityHint, failures)
}

// Current returns the newest version of each package in the archive, in the order of names. A
// package which only depends on the kernel of the day, as linux-image-amd64 does, stands for
// that kernel, and so does abiMark in a name for its ABI.
func (a *Archive) Current(names ...string) ([]Package, error) {
	if err := a.update(); err != nil {
		return nil, err
	}
	if a.securityErr != nil {
		return nil, a.securityErr
	}
	known, err := a.withABI(names)
	if err != nil {
		return nil, err
	}
	found, err := a.newest(known...)
	if err != nil {
		return nil, err
	}
	var current []Package
	for i, s := range found {
		if known[i] != names[i] {
			s.Via = names[i]
		}
		kernel, _, exact := strings.Cut(s.depends, " (= ")
		standsForKernel := exact && strings.HasPrefix(s.Name, "linux-image-") && strings.HasPrefix(kernel, "linux-image-")
		if standsForKernel {
			image, err := a.newest(kernel)
			if err != nil {
				return nil, err
			}
			image[0].Via = s.Name
			s = image[0]
		}
		current = append(current, s.Package)
	}
	return current, nil
}

// newest returns one stanza for each name. apt-cache skips unknown names if it knows any other.
func (a *Archive) newest(names ...string) ([]stanza, error) {
	shown, showErr := a.show(append([]string{"--no-all-versions"}, names...)...)
	var found []stanza
	for _, name := range names {
		i := slices.IndexFunc(shown, func(s stanza) bool { return s.Name == name })
		if i < 0 {
			return nil, errors.Join(fmt.Errorf("cannot find the package %s in Debian %s", name, Suite), showErr)
		}
		found = append(found, shown[i])
	}
	return found, nil
}

// isSecurityUpdate says whether the security archive carries a version of a package.
func (a *Archive) isSecurityUpdate(p Package) (bool, error) {
	out, err := a.run(a.dir, "apt-cache", "madison", p.Name)
	if err != nil {
		return false, err
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, " "+p.Version+" | ") && strings.Contains(line, " "+Suite+"-security/") {
			return true, nil
		}
	}
	return false, nil
}

// Older says whether version a precedes b. It is false if dpkg cannot tell.
func Older(a, b string) bool {
	return exec.Command("dpkg", "--compare-versions", a, "lt", b).Run() == nil
}
