package gate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file tells what a config or an operator has taken away since a baseline from what a release has lost. It reads only
// the node's files, and so needs neither the store nor noded.

const (
	unitsDir   = "/etc/systemd/system"
	networkDir = "/etc/systemd/network"
	checksDir  = "/etc/corebox/health.d"
)

// An origin says why an entry of a baseline was meant to run. An entry without one has to stay.
type origin struct {
	// Files has the digests of the files that define or enable it, by path.
	Files map[string]string `json:"files,omitempty"`
	// Quadlet is the file from which a unit was generated.
	Quadlet string `json:"quadlet,omitempty"`
	// Owners are the entries without which it cannot run, such as the unit of a container.
	Owners  []string `json:"owners,omitempty"`
	Replica replica  `json:"replica,omitzero"`
}

// A replica is one container of a Compose service, whatever its name.
type replica struct {
	Group   string `json:"group"`
	Service string `json:"service"`
	Number  int    `json:"number"`
}

func newOrigin() *origin { return &origin{Files: map[string]string{}} }

// add records those of some files that exist, and that are not a release's to change.
func (o *origin) add(n Node, files ...string) {
	for _, file := range files {
		if !hasPrefix(file, "/etc/", "/opt/", "/var/", "/usr/local/", "/run/containers/") {
			continue
		}
		if digest := n.digest(file); digest != "" {
			o.Files[file] = digest
		}
	}
}

// digest covers a file or a link, or all that is below a directory. It is "" if there is nothing.
func (n Node) digest(name string) string {
	var all []byte
	root := n.path(name)
	_ = filepath.WalkDir(root, func(file string, _ fs.DirEntry, err error) error { // what cannot be read counts as absent
		if err == nil {
			target, _ := os.Readlink(file)
			text, _ := os.ReadFile(file)
			all = fmt.Appendf(all, "%q %q %q\n", strings.TrimPrefix(file, root), target, text)
		}
		return nil
	})
	if all == nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(all))
}

// unitOrigins returns the origins of the operator's units. Each has the files of the units that pull it in, and of the
// units that it cannot start without, because it goes with either.
func (n Node) unitOrigins(units map[string]unit) map[string]origin {
	own, related := map[string]origin{}, map[string][]string{}
	linkDirs, _ := fs.Glob(os.DirFS(n.root), unitsDir[1:]+"/*.*") // such as multi-user.target.wants
	linkDirs = slices.DeleteFunc(linkDirs, func(dir string) bool {
		return !slices.Contains([]string{".wants", ".requires", ".upholds"}, path.Ext(dir))
	})
	for name, u := range units {
		if u.fromImage() || isCore(name) {
			continue
		}
		o := newOrigin()
		o.add(n, append(u.names("DropInPaths"), u["FragmentPath"])...)
		for _, dir := range linkDirs {
			o.add(n, path.Join("/", dir, name))
		}
		for _, started := range u.names("Triggers") {
			o.add(n, path.Join(unitsDir, started))
		}
		o.add(n, u["SourcePath"], u["SourcePath"]+".d")
		if strings.Contains(u["SourcePath"], "/containers/systemd/") {
			o.Quadlet = u["SourcePath"]
		}
		own[name] = *o
		related[name] = append(related[name], u.names("Requires", "BindsTo")...)
		for _, pulled := range u.names(pulls()...) {
			related[pulled] = append(related[pulled], name)
		}
	}
	origins := map[string]origin{}
	for name, o := range own {
		o.Files = map[string]string{}
		reached := []string{name}
		for i := 0; i < len(reached); i++ {
			maps.Copy(o.Files, own[reached[i]].Files)
			for _, other := range related[reached[i]] {
				if _, isOwn := own[other]; isOwn && !slices.Contains(reached, other) {
					reached = append(reached, other)
				}
			}
		}
		origins[name] = o
	}
	return origins
}

// below returns a new origin for something that runs only with one of some entries.
func (s survey) below(owners ...string) *origin {
	o := newOrigin()
	for _, name := range owners {
		r, isKnown := s[name]
		if isKnown {
			o.Owners = append(o.Owners, name)
		}
		if r.origin != nil {
			maps.Copy(o.Files, r.origin.Files)
			o.Owners = append(o.Owners, r.origin.Owners...)
		}
	}
	return o
}

// belowUnit is below for a unit of the operator's, which a baseline has under either of two names.
func (s survey) belowUnit(name string, others ...string) *origin {
	return s.below(append(others, unitPrefix+name, bootPrefix+name)...)
}

func (s survey) origins() map[string]origin {
	origins := map[string]origin{}
	for name, r := range s {
		if r.origin != nil && !r.exempt {
			origins[name] = *r.origin
		}
	}
	return origins
}

// isGenerated says whether a Quadlet file still asks for the unit that it had. With ServiceName= it may ask for another.
func (n Node) isGenerated(unit string, o origin) bool {
	text, err := os.ReadFile(n.path(o.Quadlet))
	_, name, isNamed := strings.Cut(string(text), "\nServiceName=")
	name, _, _ = strings.Cut(name, "\n")
	hasOtherName := isNamed && strings.TrimSpace(name)+".service" != unit
	return o.Quadlet != "" && err == nil && !hasOtherName
}

// isDisabled says whether the node itself has deleted the link that enables a daemon of the image. That leaves a whiteout in
// the upper layer of /etc, unlike a release that lacks the link.
func (n Node) isDisabled(daemon string) bool {
	link := "systemd/system/multi-user.target.wants/" + daemon
	if daemon == "boxd.service" {
		link = "systemd/system/sockets.target.wants/boxd.socket"
	}
	_, inUpper := os.Lstat(n.path(path.Join(etc.Default.Upper(), link)))
	_, inEtc := os.Lstat(n.path("/etc/" + link))
	return inUpper == nil && errors.Is(inEtc, fs.ErrNotExist)
}

// isWanted says whether a container of a Compose service is meant to keep running now. It is if that cannot be read.
func (n Node) isWanted(r replica) bool {
	l := projectdir.Local{Root: n.root, Group: r.Group}
	a, err := l.Assignment()
	if err != nil || r.Service == "" {
		return true
	}
	i := slices.IndexFunc(a.Services, func(s project.Assigned) bool { return s.Name == r.Service })
	if i < 0 {
		return false
	}
	_, err = os.Stat(l.StopMark(r.Service, strconv.Itoa(r.Number)))
	if err == nil || l.Hold().Has(r.Service) {
		return false
	}
	s, err := l.Definition(a.Services[i].DefinitionID)
	keepsRunning := s.Lock == nil && !s.Completes
	return err != nil || keepsRunning && r.Number <= s.Scale()
}

// edits are what has happened to the node's configuration since a baseline.
type edits struct {
	changed map[string]bool // of the files in the baseline's origins
	onTrial []string        // the files that a config's trial may still revert
}

func (n Node) editsSince(b Baseline) edits {
	e := edits{changed: map[string]bool{}, onTrial: projectdir.FilesOnTrial(n.root)}
	digests := map[string]string{}
	for _, o := range b.Origins {
		maps.Copy(digests, o.Files)
	}
	for file, digest := range digests {
		e.changed[file] = n.digest(file) != digest
	}
	return e
}

// isOnTrial takes a file or a directory.
func (e edits) isOnTrial(name string) bool {
	return slices.ContainsFunc(e.onTrial, func(file string) bool { return file == name || strings.HasPrefix(file, name+"/") })
}

// exempt marks in a survey what is absent because its files have changed, and all that ran only with something exempt.
//
// What a config has on trial is waited for, because the release may be the cause, and the trial's end shows that. Once the gate is
// overdue, it is left to that trial.
func (e edits) exempt(s survey, origins map[string]origin, overdue bool) {
	for name, r := range s {
		files := slices.Collect(maps.Keys(origins[name].Files))
		if check, isCheck := strings.CutPrefix(name, checkPrefix); isCheck {
			files = []string{path.Join(checksDir, check)}
		}
		isRemoved := r.absent && slices.ContainsFunc(files, func(file string) bool { return e.changed[file] })
		isLeftToTrial := overdue && slices.ContainsFunc(files, e.isOnTrial)
		r.exempt = r.exempt || isRemoved || isLeftToTrial
		s[name] = r
	}
	for name, r := range s {
		r.exempt = r.exempt || slices.ContainsFunc(origins[name].Owners, func(owner string) bool { return s[owner].exempt })
		s[name] = r
	}
}
