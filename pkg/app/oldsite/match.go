package oldsite

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says which data of the old containers the services get. It has no I/O.

// A Use is a mount of an old container.
type Use struct {
	Service string
	Mount
}

// A Copy is data that a service gets, at the target where it had it.
type Copy struct {
	Use
	// Place is what the wanted project calls it.
	Place string
	Bytes int64 // the caller measures it
}

// A Match accounts for each mount of the old containers that may have data.
type Match struct {
	Copies []Copy // none is inside another
	// Left stay behind, and Shipped come from the project's files on the workstation.
	Left, Shipped []Use
	// Remote are on a network file system, which the nodes mount too.
	Remote []Use
	// Nested are below one of the Copies, which has their data unless a symbolic link leads out of it.
	Nested []Use
}

// Match refuses to leave data behind that a service has written, unless givenUp names that service.
func (s *Site) Match(services []project.Service, givenUp []string) (m Match, err error) {
	var candidates []Copy
	var rest []Use
	for _, use := range s.uses() {
		wanted, _ := find(services, use.Service)
		isKept := slices.Contains(wanted.Data, wanted.DataAt(use.Target)) && !slices.Contains(givenUp, use.Service)
		isRemote := wanted.HasOnNetwork(wanted.DataAt(use.Target))
		switch {
		case isRemote && !use.IsOnDisk:
			m.Remote = appendOnce(m.Remote, use)
		case isRemote && isKept:
			const format = "service %s has %s on the disk of %s, and the project has it on a network file system, which gets no copy; move in with a plain volume, or copy it yourself and give --empty-volumes %[1]s"
			return m, fmt.Errorf(format, use.Service, use.Mount, s.Host)
		case isKept:
			candidates = append(candidates, Copy{Use: use, Place: path.Clean(wanted.PlaceAt(use.Target))})
		default:
			rest = append(rest, use)
		}
	}
	m.Copies, err = s.outermost(candidates)
	if err != nil {
		return m, err
	}
	for _, use := range rest {
		if err := m.account(use, services, slices.Contains(givenUp, use.Service)); err != nil {
			return m, err
		}
	}
	for _, use := range s.uses() {
		isCopy := slices.ContainsFunc(m.Copies, func(c Copy) bool { return c.location() == use.location() })
		if !isCopy && m.indexOfCopyWith(use.Mount) >= 0 && !slices.Contains(givenUp, use.Service) {
			m.Nested = appendOnce(m.Nested, use)
		}
	}
	return m, s.checkWriters(m.Copies)
}

// indexOfCopyWith returns -1 if no copy contains the mount.
func (m Match) indexOfCopyWith(mount Mount) int {
	return slices.IndexFunc(m.Copies, func(c Copy) bool { return c.contains(mount) })
}

func find(services []project.Service, name string) (project.Service, bool) {
	return lists.Find(services, func(s project.Service) bool { return s.Name == name })
}

// uses begins with the mounts that are written to.
func (s *Site) uses() []Use {
	var written, read []Use
	for _, c := range s.Containers {
		for _, m := range c.Mounts {
			if m.IsWritable {
				written = append(written, Use{c.Service, m})
			} else {
				read = append(read, Use{c.Service, m})
			}
		}
	}
	return append(written, read...)
}

// outermost drops the copies that come with another copy. It refuses two copies that would end up in one place.
func (s *Site) outermost(candidates []Copy) (copies []Copy, err error) {
	slices.SortStableFunc(candidates, func(a, b Copy) int { return cmp.Compare(len(a.Place), len(b.Place)) })
	for _, c := range candidates {
		at := slices.IndexFunc(copies, func(outer Copy) bool { return isInPlace(outer.Place, c.Place) })
		if at < 0 {
			copies = append(copies, c)
			continue
		}
		outer := copies[at]
		inside := c.Place
		if outer.Place != "." {
			inside = strings.TrimPrefix(c.Place, outer.Place)
		}
		if path.Join(outer.location(), inside) != c.location() {
			const format = "%s has both %s of service %s and %s of service %s, which would be the same volume or directory on the node; give each its own, or leave one behind with --empty-volumes SERVICE"
			return nil, fmt.Errorf(format, s.Host, outer.Mount, outer.Service, c.Mount, c.Service)
		}
	}
	return copies, nil
}

// isInPlace compares two names of project.Service.Data. The name of the project's directory is ".".
func isInPlace(outer, name string) bool {
	isInProject := !path.IsAbs(name) && !strings.HasPrefix(name, "..") && !strings.HasPrefix(name, "~") && !isVolume(name)
	return isBelow(outer, name) || outer == "." && isInProject
}

func isVolume(name string) bool { return strings.HasPrefix(name, "the volume ") }

// account is for a mount that is not copied for its own service.
func (m *Match) account(use Use, services []project.Service, isGivenUp bool) error {
	wanted, stays := find(services, use.Service)
	name := wanted.DataAt(use.Target)
	isMounted := !project.IsAnonymousVolume(name)
	// A service with volumes_from has no mount of its own for what it borrows.
	comesAlong := m.indexOfCopyWith(use.Mount) >= 0
	isScratch := use.isAnonymous() && (project.IsScratchPath(use.Target) || wanted.Once || wanted.Tasks().Job != nil)
	isOfSystem := use.Volume == "" && project.IsSystemPath(use.Path)
	isInMemory := isMounted && isVolume(name) && !slices.Contains(wanted.Data, name) // a volume of the type tmpfs
	switch {
	case comesAlong && !isGivenUp, isScratch, use.Volume == "" && isOfAnyHost(use.Path), !use.IsWritable && !isMounted:
	case isGivenUp, isOfSystem, isInMemory, !use.IsWritable && path.IsAbs(name):
		m.Left = appendOnce(m.Left, use)
	case use.Volume == "" && isMounted && !path.IsAbs(name) && !isVolume(name):
		m.Shipped = appendOnce(m.Shipped, use)
	case !stays:
		return fmt.Errorf("service %s of the old host has %s, and the project has no service of that name; keep that name until after the move, or leave that data behind with --empty-volumes %[1]s", use.Service, use.Mount)
	default:
		const format = "service %s has %s at %s, and the project keeps no data there; mount a volume at that path, or leave the service's data behind with --empty-volumes %[1]s"
		return fmt.Errorf(format, use.Service, use.Mount, use.Target)
	}
	return nil
}

// isOfAnyHost reports whether a path has what each host has for itself.
func isOfAnyHost(name string) bool {
	isSetting := slices.Contains([]string{"/", "/etc/localtime", "/etc/timezone", "/etc/machine-id", "/etc/os-release", "/lib/modules"}, name)
	return isSetting || project.IsScratchPath(name) && !isBelow("/tmp", name) && !isBelow("/var/tmp", name) || name == "/var/lib/docker" || isBelow("/var/lib/docker/containers", name)
}

func appendOnce(uses []Use, use Use) []Use {
	if slices.Contains(uses, use) {
		return uses
	}
	return append(uses, use)
}

// checkWriters refuses data that would go on changing after the project has stopped.
func (s *Site) checkWriters(copies []Copy) error {
	for _, other := range s.Others {
		for _, m := range other.Mounts {
			reaches := func(c Copy) bool { return c.contains(m) || m.contains(c.Mount) }
			if at := slices.IndexFunc(copies, reaches); at >= 0 && m.IsWritable {
				return fmt.Errorf("the container %s on %s can write to %s too; stop it first", other.Name, s.Host, copies[at].Mount)
			}
		}
	}
	return nil
}

// Brings reports whether a place of the wanted project gets data.
func (m Match) Brings(place string) bool {
	place = path.Clean(place)
	return slices.ContainsFunc(m.Copies, func(c Copy) bool { return isInPlace(c.Place, place) || isInPlace(place, c.Place) })
}

// Mounts returns the copies as a node takes them.
func (m Match) Mounts() []transfer.Mount {
	return lists.Map(m.Copies, func(c Copy) transfer.Mount {
		return transfer.Mount{Service: c.Service, Target: c.Target, Name: c.String(), Bytes: c.Bytes}
	})
}

// Take reads the reply to the offer of a source. It refuses a file that a service can write to and that differs from the
// project's, unless replacing names that service. It also refuses a Nested mount whose data the copies lack.
func (m Match) Take(offered []transfer.Mount, services []project.Service, replacing []string) error {
	if len(offered) != len(m.Copies)+len(m.Shipped)+len(m.Nested) {
		return errors.New("the old host has not offered all data")
	}
	for at := range m.Copies {
		m.Copies[at].Bytes = offered[at].Bytes
	}
	for at, use := range m.Shipped {
		wanted, _ := find(services, use.Service)
		name := wanted.DataAt(use.Target)
		sum := offered[len(m.Copies)+at].Sum // a directory has none
		isSame := sum != "" && sum == hex.EncodeToString(wanted.SumOf(name))
		if use.IsWritable && !isSame && !slices.Contains(replacing, use.Service) {
			const format = "service %s can write to %s, and the project's %s differs from it; copy it into the project, or keep yours with --replace-files %[1]s"
			return fmt.Errorf(format, use.Service, use.Mount, name)
		}
	}
	for at, use := range m.Nested {
		if !offered[len(m.Copies)+len(m.Shipped)+at].IsCopied {
			const format = "%s of service %s is missing, or a symbolic link leads from there out of %s; in the project, give that mount a volume or a directory of its own"
			return fmt.Errorf(format, use.Mount, use.Service, m.Copies[m.indexOfCopyWith(use.Mount)].Mount)
		}
	}
	return nil
}

// Differences names the variables that a service would have with other values than its old container, or would lack.
func (s *Site) Differences(service string, wanted map[string]string) (names []string) {
	for _, c := range s.Containers {
		if c.Service != service {
			continue
		}
		for name, value := range wanted {
			if !slices.Contains(c.Env, name+"="+value) {
				names = append(names, name)
			}
		}
		for _, variable := range c.Env {
			name, _, hasValue := strings.Cut(variable, "=")
			if _, isWanted := wanted[name]; hasValue && !isWanted && !slices.Contains(c.Image.Env, variable) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
