package mount

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Options are what stands behind -o, sorted by who understands it.
type Options struct {
	Flags       uintptr           // for mount(2), without the propagation
	Propagation []uintptr         // each is a call of its own
	Data        string            // for the file system
	Local       map[string]string // for the mount program: loop, offset, x-mount.mkdir, nofail, ...
}

type flag struct {
	set, clear uintptr
}

func flags() map[string]flag {
	const access = unix.MS_NOATIME | unix.MS_RELATIME | unix.MS_STRICTATIME
	return map[string]flag{
		"ro": {unix.MS_RDONLY, 0}, "rw": {0, unix.MS_RDONLY},
		"nosuid": {unix.MS_NOSUID, 0}, "suid": {0, unix.MS_NOSUID},
		"nodev": {unix.MS_NODEV, 0}, "dev": {0, unix.MS_NODEV},
		"noexec": {unix.MS_NOEXEC, 0}, "exec": {0, unix.MS_NOEXEC},
		"sync": {unix.MS_SYNCHRONOUS, 0}, "async": {0, unix.MS_SYNCHRONOUS},
		"dirsync": {unix.MS_DIRSYNC, 0},
		"noatime": {unix.MS_NOATIME, access}, "atime": {0, unix.MS_NOATIME},
		"relatime": {unix.MS_RELATIME, access}, "norelatime": {0, unix.MS_RELATIME},
		"strictatime": {unix.MS_STRICTATIME, access}, "nostrictatime": {0, unix.MS_STRICTATIME},
		"nodiratime": {unix.MS_NODIRATIME, 0}, "diratime": {0, unix.MS_NODIRATIME},
		"lazytime": {unix.MS_LAZYTIME, 0}, "nolazytime": {0, unix.MS_LAZYTIME},
		"nosymfollow": {unix.MS_NOSYMFOLLOW, 0}, "symfollow": {0, unix.MS_NOSYMFOLLOW},
		"silent": {unix.MS_SILENT, 0}, "loud": {0, unix.MS_SILENT},
		"iversion": {unix.MS_I_VERSION, 0}, "noiversion": {0, unix.MS_I_VERSION},
		"mand": {unix.MS_MANDLOCK, 0}, "nomand": {0, unix.MS_MANDLOCK},
		"remount": {unix.MS_REMOUNT, 0}, "move": {unix.MS_MOVE, 0},
		"bind": {unix.MS_BIND, 0}, "rbind": {unix.MS_BIND | unix.MS_REC, 0},
		"defaults": {0, unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC | unix.MS_SYNCHRONOUS},
		// The others may mount it: not without these.
		"user":  {unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC, 0},
		"users": {unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC, 0},
		"owner": {unix.MS_NOSUID | unix.MS_NODEV, 0}, "group": {unix.MS_NOSUID | unix.MS_NODEV, 0},
		"nouser": {}, "nousers": {}, "noowner": {}, "nogroup": {},
	}
}

func propagations() map[string]uintptr {
	return map[string]uintptr{
		"shared": unix.MS_SHARED, "private": unix.MS_PRIVATE, "slave": unix.MS_SLAVE, "unbindable": unix.MS_UNBINDABLE,
		"rshared": unix.MS_SHARED | unix.MS_REC, "rprivate": unix.MS_PRIVATE | unix.MS_REC,
		"rslave": unix.MS_SLAVE | unix.MS_REC, "runbindable": unix.MS_UNBINDABLE | unix.MS_REC,
	}
}

// isLocal says whether an option is about mounting, not about the file system.
func isLocal(name string) bool {
	return slices.Contains([]string{"auto", "noauto", "nofail", "_netdev", "loop", "offset", "sizelimit", "comment"}, name) ||
		strings.HasPrefix(name, "x-") || strings.HasPrefix(name, "X-")
}

// ParseOptions reads a list as behind -o. Of options that contradict each other the last
// one wins. A comma between double quotes does not end an option.
func ParseOptions(text string) Options {
	o := Options{Local: map[string]string{}}
	known, spread := flags(), propagations()
	var data []string
	for _, option := range splitOptions(text) {
		name, value, _ := strings.Cut(option, "=")
		if f, ok := known[option]; ok {
			o.Flags = o.Flags&^f.clear | f.set
		} else if p, ok := spread[option]; ok {
			o.Propagation = append(o.Propagation, p)
		} else if isLocal(name) {
			o.Local[name] = value
		} else {
			data = append(data, strings.ReplaceAll(option, `"`, ""))
		}
	}
	o.Data = strings.Join(data, ",")
	return o
}

func splitOptions(text string) []string {
	quoted := false
	return strings.FieldsFunc(text, func(r rune) bool {
		if r == '"' {
			quoted = !quoted
		}
		return r == ',' && !quoted
	})
}

// Has says whether a local option was given.
func (o Options) Has(name string) bool {
	_, ok := o.Local[name]
	return ok
}
