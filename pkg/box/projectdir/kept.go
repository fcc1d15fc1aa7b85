package projectdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Remains are what StateFile says of failed revisions.
type Remains struct {
	KeptParts map[string]string
	Runs      map[string]struct{ HasFailed bool } // by service
}

// Remains returns the zero value for a group that the node has never had.
func (l Local) Remains() (record Remains, err error) {
	text, err := os.ReadFile(l.Path(project.StateFile))
	if err == nil {
		err = json.Unmarshal(text, &record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Remains{}, fmt.Errorf("cannot read %s: %w", l.Path(project.StateFile), err)
	}
	return record, nil
}

// KeptParts returns the parts of failed revisions that services still run with, by service.
func (l Local) KeptParts() (map[string]string, error) {
	remains, err := l.Remains()
	return remains.KeptParts, err
}

// KeptImages returns, by service, the digests of the images that run in the place of the assigned images.
func (l Local) KeptImages() map[string]string {
	kept := map[string]string{}
	a, _ := l.Assignment() // the node's health has what cannot be read
	for _, s := range a.Services {
		if _, err := os.Stat(l.Path(originalsDir, s.Part)); err != nil {
			continue
		}
		assigned, _ := l.Part(s.Part)
		running, err := l.StandIn(s.Part)
		if err == nil && running.ImageDigest() != assigned.ImageDigest() {
			kept[s.Name] = running.ImageDigest()
		}
	}
	return kept
}
