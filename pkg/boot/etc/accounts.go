package etc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// mergeAccounts adds the image's system users and groups to the node's own account files.
// shadow needs no merge: a user without an entry there has no password.
func (s Store) mergeAccounts(defaults string) error {
	groupErr := s.mergeFile(defaults, "group") // one group's conflict must not cost every service its user
	return errors.Join(groupErr, s.mergeFile(defaults, "passwd"))
}

func (s Store) mergeFile(defaults, name string) error {
	path := filepath.Join(s.Upper(), name)
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil // the node has no such file of its own
	}
	ownText, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	defaultText, err := os.ReadFile(filepath.Join(defaults, name))
	if err != nil {
		return err
	}
	own := account.ParseTable(string(ownText))
	var conflicts error
	for _, entry := range account.ParseTable(string(defaultText)) {
		if len(entry) < 4 || own.Find(entry[0]) != nil {
			continue
		}
		id, err := strconv.Atoi(entry[2])
		if err != nil || !account.IsSystem(id) {
			continue // a deleted login account stays deleted
		}
		if holder := own.FindID(id); holder != nil {
			conflicts = errors.Join(conflicts, fmt.Errorf("/etc/%s: %s needs ID %d, which %s has", name, entry[0], id, holder[0]))
			continue
		}
		if name == "group" {
			entry[3] = "" // a merge grants nobody a privilege
		}
		own = append(own, entry)
	}
	return errors.Join(conflicts, atomicfile.Update(path, []byte(own.String()), info.Mode()))
}
