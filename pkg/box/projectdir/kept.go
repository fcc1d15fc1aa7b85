package projectdir

import (
	"os"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Remains are what StateFile says of failed revisions.
type Remains struct {
	KeptDefinitions map[string]string                   `json:"KeptParts"`
	Runs            map[string]struct{ HasFailed bool } // by service
}

// Remains returns the zero value for a group that the node has never had.
func (l Local) Remains() (Remains, error) {
	return jsonfile.ReadOptional[Remains](l.Path(project.StateFile))
}

// KeptDefinitions returns the definitions of failed revisions that services still run with, by service.
func (l Local) KeptDefinitions() (map[string]string, error) {
	remains, err := l.Remains()
	return remains.KeptDefinitions, err
}

// KeptImages returns, by service, the digests of the images that run in the place of the assigned images.
func (l Local) KeptImages() map[string]string {
	kept := map[string]string{}
	a, _ := l.Assignment() // the node's health has what cannot be read
	for _, s := range a.Services {
		if _, err := os.Stat(l.Path(originalsDir, s.DefinitionID)); err != nil {
			continue
		}
		assigned, _ := l.Definition(s.DefinitionID)
		running, err := l.StandIn(s.DefinitionID)
		if err == nil && running.ImageDigest() != assigned.ImageDigest() {
			kept[s.Name] = running.ImageDigest()
		}
	}
	return kept
}
