package projectdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Hold returns the zero value if there is none.
func (l Local) Hold() (h project.Hold) {
	text, err := os.ReadFile(l.Path(project.HoldFile))
	if errors.Is(err, fs.ErrNotExist) {
		return h
	}
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil {
		const format = "cannot read %s, which keeps services stopped while their data moves: %w; if 'appctl status -p %s' has them on this node, delete that file"
		return project.Hold{Unreadable: fmt.Errorf(format, l.Path(project.HoldFile), err, l.Group)}
	}
	return h
}

// SetHold must come BEFORE the services stop. The zero value ends a hold.
func (l Local) SetHold(h project.Hold) error {
	if len(h.Services) > 0 {
		text, _ := json.Marshal(h) // strings always encode
		return atomicfile.Write(l.Path(project.HoldFile), text, 0o600)
	}
	if err := os.RemoveAll(l.Path(project.HoldFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.Path())
}
