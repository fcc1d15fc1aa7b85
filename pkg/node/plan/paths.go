package plan

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// actual returns what is at a resolved path now.
func (p *planner) actual(at position, name string) change.Entry {
	e, err := p.System.Lookup(name)
	if err != nil {
		p.Errorf(at, "%v", err)
	}
	return e
}

// lookup returns what will be at a resolved path, as planned so far.
func (p *planner) lookup(at position, name string) change.Entry {
	if e, ok := p.wanted[name]; ok {
		return e
	}
	return p.actual(at, name)
}

// resolve replaces the links among the parents of a path and, with follow, at its end.
func (p *planner) resolve(at position, name string, follow bool) (string, bool) {
	const maxLinks, maxName, maxPath = 40, 255, 1024
	if p.FailedAt(at) {
		return "", false
	}
	phrases := strings.Split(path.Clean(name), "/")
	if !path.IsAbs(name) || len(name) > maxPath || strings.ContainsFunc(name, unicode.IsControl) ||
		slices.ContainsFunc(phrases, func(part string) bool { return len(part) > maxName }) {
		p.Errorf(at, "expected an absolute path of at most %d bytes, %d a name, without control characters", maxPath, maxName)
		return "", false
	}
	resolved := "/"
	for links := 0; len(phrases) > 0; {
		resolved, phrases = path.Join(resolved, phrases[0]), phrases[1:]
		if len(phrases) == 0 && !follow {
			break
		}
		e := p.lookup(at, resolved)
		mayFollow := e.UID == 0 && links != maxLinks
		switch {
		case e.Kind == change.Symlink && !mayFollow:
			p.Errorf(at, "cannot follow %s: the link loops or does not belong to root", resolved)
			return "", false
		case e.Kind == change.Symlink:
			links, phrases = links+1, append(strings.Split(string(e.Data), "/"), phrases...)
			resolved = path.Dir(resolved)
			if path.IsAbs(string(e.Data)) {
				resolved = "/"
			}
		case len(phrases) > 0 && e.Kind != change.Directory && e.Kind != change.Absent:
			p.Errorf(at, "%s is not a directory", resolved)
			return "", false
		}
	}
	return resolved, true
}

// resolveQuietly is resolve for a path that may be wrong without that being an error.
func (p *planner) resolveQuietly(name string, follow bool) (string, bool) {
	quiet := *p
	quiet.Report = new(document.Report)
	return quiet.resolve(position{}, name, follow)
}

// within reports whether a path is one of dirs, or below one.
func within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(name+"/", dir+"/") })
}

func writable(name string) bool {
	return within(name, "/etc", "/var", "/mnt", "/media", "/run", "/tmp")
}

// place resolves a path for writing, and plans the directories above it.
func (p *planner) place(at position, name string, follow bool) (string, bool) {
	resolved, ok := p.resolve(at, name, follow)
	switch {
	case !ok:
		return "", false
	case within(resolved, "/usr/bin"):
		p.Errorf(at, "%s is read-only; put programs in /opt/bin", path.Dir(name))
		return "", false
	case !writable(resolved):
		p.Errorf(at, "%s is read-only; write below /etc, /var, /home, /opt, /srv, /mnt, /media or /usr/local", path.Dir(name))
		return "", false
	case within(resolved, "/etc/machine-id", "/var/lib/corebox/overlay", "/var/lib/corebox/config"):
		p.Errorf(at, "%s is managed by corebox", name)
		return "", false
	case within(resolved, "/run", "/tmp"):
		p.Warnf(at, "%s is in memory, and will be gone after a reboot", name)
	}
	for dir := path.Dir(resolved); dir != "/" && p.lookup(at, dir).Kind == change.Absent; dir = path.Dir(dir) {
		p.wanted[dir] = change.Entry{Kind: change.Directory, Mode: 0o755}
	}
	return resolved, true
}

// set plans an entry at a resolved path. It stays when a later config drops it.
func (p *planner) set(at position, name string, e change.Entry) {
	p.wanted[name], p.origin[name] = e, at
}

// own is set for an entry that is reverted when a later config drops it.
func (p *planner) own(at position, name string, e change.Entry) {
	old := p.lookup(at, name)
	if old.Kind == change.Directory {
		p.Errorf(at, "%s is a directory, which a config never replaces", name)
		return
	}
	if _, known := p.record.Original[name]; !known {
		p.record.Original[name] = old
	}
	p.set(at, name, e)
}

// write is place followed by own.
func (p *planner) write(at position, name string, e change.Entry) {
	if name, ok := p.place(at, name, false); ok {
		p.own(at, name, e)
	}
}
