package plan

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/rootfs"
)

const zoneDir = "/usr/share/zoneinfo/"

// An Image is a System that models a node just before its first config is applied. Files
// from Debian's packages exist in it, but are empty.
type Image struct {
	Applets []string
	// HasZone reports whether a time zone exists. If nil, every zone does.
	HasZone func(name string) bool
}

// Links returns the image's links that matter to a plan. A test holds them to the image.
func Links() map[string]string {
	return map[string]string{
		"/bin": "usr/bin", "/sbin": "usr/sbin", "/lib": "usr/lib", "/usr/sbin": "bin", "/usr/local": "../var/usrlocal",
		"/home": "var/home", "/root": "var/root", "/opt": "var/opt", "/srv": "var/srv", "/var/run": "../run",
		"/etc/resolv.conf": "../run/corebox/resolv.conf", "/etc/os-release": "../usr/lib/os-release",
		"/etc/localtime": "../usr/share/zoneinfo/UTC",

		imageUnitDir + "default.target":      "corebox.target",
		imageUnitDir + "afterburn.service":   "coreos-metadata.service",
		imageUnitDir + "docker.service":      "boxd.service",
		imageUnitDir + "docker.socket":       "boxd.socket",
		imageUnitDir + "etcd.service":        "kvd.service",
		imageUnitDir + "etcd2.service":       "kvd.service",
		imageUnitDir + "etcd-member.service": "kvd.service",
	}
}

var links = sync.OnceValue(Links)

// debianFiles returns the patterns in rootfs/files.
var debianFiles = sync.OnceValue(func() (patterns []string) {
	list, _ := rootfs.Files.ReadFile("files") // embedded
	for line := range strings.Lines(string(list)) {
		if strings.HasPrefix(line, "\tusr/") && !strings.Contains(line, ".wants/") {
			patterns = append(patterns, "/"+strings.Fields(line)[0])
		}
	}
	return patterns
})

// Lookup implements System. It never fails.
func (m Image) Lookup(name string) (change.Entry, error) {
	directory := change.Entry{Kind: change.Directory, Mode: 0o755}
	if target, ok := links()[name]; ok {
		return change.NewSymlink(target), nil
	}
	if data, err := rootfs.Files.ReadFile(strings.TrimPrefix(name, "/")); err == nil {
		return change.NewFile(0o644, string(data)), nil
	}
	if _, err := fs.Stat(rootfs.Files, strings.TrimPrefix(name, "/")); err == nil {
		return directory, nil
	}
	for _, dir := range []string{"/var/home/core", "/var/root", "/var/opt", "/var/srv", "/var/usrlocal/bin", "/var/lib/corebox", "/var/lib/kvd", "/var/log", "/etc/ssl/certs", unitDir, "/mnt", "/media", "/run", "/tmp"} {
		if within(dir, name) {
			return directory, nil
		}
	}
	isApplet := path.Dir(name) == "/usr/bin" && slices.Contains(m.Applets, path.Base(name))
	exists := isApplet || isDebianFile(name)
	if zone, ok := strings.CutPrefix(name, zoneDir); ok {
		exists = m.HasZone == nil || m.HasZone(zone)
	}
	if exists {
		return change.NewFile(0o644, ""), nil
	}
	return change.Entry{}, nil
}

func isDebianFile(name string) bool {
	return strings.HasPrefix(name, "/usr/") && slices.ContainsFunc(debianFiles(), func(pattern string) bool {
		if !strings.ContainsAny(pattern, "*[?") {
			return pattern == name
		}
		ok, _ := path.Match(pattern, name) // the image's build checks the patterns
		return ok
	})
}

// tableOf reads one of the account files of a system.
func tableOf(system System, name string) account.Table {
	e, _ := system.Lookup(name) // what cannot be read has no account
	return account.ParseTable(string(e.Data))
}

// accountsOf returns a planner that has only the account tables of a system.
func accountsOf(system System) *planner {
	return &planner{passwd: tableOf(system, "/etc/passwd"), group: tableOf(system, "/etc/group"), shadow: tableOf(system, "/etc/shadow")}
}
