package projectdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// indexesDir has a file for each service whose Indexes are not the zero value.
const indexesDir = "indexes"

// Indexes returns the entries of the group's services, by name. An entry that cannot be read is due.
func (l Local) Indexes() map[string]project.Indexes {
	all := map[string]project.Indexes{}
	entries, _ := os.ReadDir(l.Path(indexesDir)) // most groups have none
	for _, entry := range entries {
		var x project.Indexes
		err := jsonfile.Read(l.Path(indexesDir, entry.Name()), &x)
		if errors.Is(err, fs.ErrNotExist) || strings.HasPrefix(entry.Name(), ".") { // it is being replaced
			continue
		}
		if err != nil {
			x = project.Indexes{IsDue: true}
		}
		all[entry.Name()] = x
	}
	return all
}

// SetIndexes stores the entry of a service. It survives a power cut.
func (l Local) SetIndexes(service string, x project.Indexes) error {
	name := l.Path(indexesDir, filepath.Base(service))
	if !x.IsDue && x.Note == "" {
		if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return jsonfile.Write(name, x, 0o600)
}
