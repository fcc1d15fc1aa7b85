package projectdir

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Hold returns the zero value if there is none.
func (l Local) Hold() (h project.Hold) {
	err := jsonfile.Read(l.Path(project.HoldFile), &h)
	if errors.Is(err, fs.ErrNotExist) {
		return h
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
		return jsonfile.Write(l.Path(project.HoldFile), h, 0o600)
	}
	if err := os.RemoveAll(l.Path(project.HoldFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.Path())
}

// StopMark returns the file that exists, until the next boot, while a service's container with this number is stopped on request.
func (l Local) StopMark(service, number string) string {
	return filepath.Join(l.Root, project.RunDir, "stopped", url.PathEscape(l.Group+"."+service+"."+number)) // labels may come with an image
}
