package project

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Compose file does not say whether a service writes to a file of the project that is only not marked read-only, or
// whether a directory below /etc or /usr/local is its own. Such a mount is not in Data, so it ties the service to no
// node. The node that finds data in it says so in its Inventory, and backups and moves then take it.

// UndeclaredMounts returns the writable mounts that are not in Data, and in which a node may find data. DataAt names them.
func (s Service) UndeclaredMounts() (names []string) {
	for _, target := range s.WritableTargets() {
		name := s.DataAt(target)
		isOfProject := !path.IsAbs(name) && !strings.HasPrefix(name, volumePrefix)
		isTime := name == "/etc/localtime" || name == "/etc/timezone"
		mayBeOwn := strings.HasPrefix(name, "/etc/") && !isTime || strings.HasPrefix(name, "/usr/local/")
		isOfGroup := path.IsAbs(name) && strings.Contains(name, DataDir+"/")
		if (isOfProject || mayBeOwn || isOfGroup) && !slices.Contains(s.Data, name) {
			names = append(names, name)
		}
	}
	return names
}

// IsDatabaseFile tells a file that its service writes to from a config that is just not marked read-only.
func IsDatabaseFile(name string) bool {
	return slices.Contains([]string{".db", ".db3", ".sqlite", ".sqlite3"}, path.Ext(name))
}

// MayHaveData reports whether the service has Data, or undeclared mounts.
func (s Service) MayHaveData() bool { return len(s.Data)+len(s.UndeclaredMounts()) > 0 }

// InheritsOnlyUndeclared reports whether the service gets the cluster's backups only for its undeclared mounts.
func (s Service) InheritsOnlyUndeclared() bool { return s.Inherited != nil && len(s.SavedData()) == 0 }

// NamesOf returns the names of some services.
func NamesOf(services []Service) []string {
	return lists.Map(services, func(s Service) string { return s.Name })
}
