package debian

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// Suite is the release of Debian that the image is made of.
const Suite = "trixie"

// An Archive is an apt of its own below a folder: it has the proxies and credentials of
// this machine's apt, and other sources.
type Archive struct {
	dir     string
	arch    arch.Arch
	updated bool
	// experimental adds Debian's newest packages, which no image takes.
	experimental bool
	// securityErr says why the list of the security archive is not current. Pinned versions
	// can be fetched all the same, but the newest ones are then unknown.
	securityErr error
}

// NewArchive returns the archive for x86-64 whose lists and packages are kept in dir.
func NewArchive(dir string) *Archive { return &Archive{dir: dir} }

// run calls a tool of apt and returns what it printed.
func (a *Archive) run(dir, tool string, args ...string) ([]byte, error) {
	var out, problem bytes.Buffer
	cmd := exec.Command(tool, append([]string{"-c", filepath.Join(a.dir, "apt.conf")}, args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &problem
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	if err := cmd.Run(); err != nil {
		return out.Bytes(), fmt.Errorf("%s %s: %w\n%s", tool, args[0], err, problem.Bytes())
	}
	return out.Bytes(), nil
}

// update reads the lists of the archive, once.
func (a *Archive) update() error {
	if a.updated {
		return nil
	}
	sources, err := sources()
	if err != nil {
		return err
	}
	if a.experimental {
		sources += newestSources(sources)
	}
	for _, dir := range []string{"lists/partial", "archives/partial", "none"} {
		if err := os.MkdirAll(filepath.Join(a.dir, dir), 0o777); err != nil {
			return err
		}
	}
	conf := strings.NewReplacer("DIR", a.dir, "ARCH", a.arch.Go()).Replace(`#clear APT::Update;
#clear DPkg;
#clear Acquire::IndexTargets::deb::DEP-11;
#clear Acquire::IndexTargets::deb::CNF;
APT::Architecture "ARCH";
APT::Architectures { "ARCH"; };
APT::Sandbox::User "root";
Acquire::Languages "none";
Dir::State "DIR";
Dir::State::status "DIR/status";
Dir::State::lists "DIR/lists";
Dir::Cache "DIR";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Cache::archives "DIR/archives";
Dir::Etc::sourcelist "DIR/sources.list";
Dir::Etc::sourceparts "DIR/none";
Dir::Etc::preferences "DIR/none/preferences";
Dir::Etc::preferencesparts "DIR/none";
`)
	if os.Getenv("COREBOX_DEBIAN_SNAPSHOT") != "" { // a rebuild, whose lock has the hashes
		conf += "Acquire::Check-Valid-Until \"false\";\n"
	}
	files := map[string]string{"apt.conf": conf, "status": "", "sources.list": sources}
	if a.experimental {
		files["apt.conf"] += "Acquire::Check-Valid-Until \"false\";\n" // these lists expire sooner than some mirrors follow
		files["none/preferences"] = "Package: *\nPin: release a=experimental\nPin-Priority: 500\n"
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o666); err != nil {
			return err
		}
	}
	a.securityErr = a.updateSecurity(sources)
	// One source that does not have the suite is no harm: show finds out.
	_, problem := a.run(a.dir, "apt-get", "update")
	if found, err := a.show("--no-all-versions", "systemd"); err != nil || len(found) == 0 {
		return errors.Join(fmt.Errorf("cannot find Debian %s in the archive that apt is configured with; set COREBOX_DEBIAN_MIRROR to the URL of a mirror", Suite), problem)
	}
	a.updated = true
	return nil
}

// stanza is what the archive says about one version of a package.
type stanza struct {
	Package
	source, depends         string
	sourceField, builtUsing string
	section, preDepends     string
}

// show runs apt-cache show. What it returns beside an error is what could be found.
func (a *Archive) show(args ...string) ([]stanza, error) {
	out, err := a.run(a.dir, "apt-cache", append([]string{"show"}, args...)...)
	var found []stanza
	for text := range strings.SplitSeq(string(out), "\n\n") {
		var s stanza
		for line := range strings.Lines(text) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			switch key {
			case "Package":
				s.Name = value
			case "Version":
				s.Version = value
			case "SHA256":
				s.SHA256 = value
			case "Source":
				s.sourceField = value
				s.source, _, _ = strings.Cut(value, " ")
			case "Built-Using":
				s.builtUsing = value
			case "Depends":
				s.depends = value
			case "Pre-Depends":
				s.preDepends = value
			case "Section":
				s.section = value
			}
		}
		s.source = cmp.Or(s.source, s.Name)
		if s.Name != "" {
			found = append(found, s)
		}
	}
	return found, err
}
