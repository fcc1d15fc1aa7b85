package provision

import (
	"embed"
	"io/fs"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/prestart"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// UnitsUsing returns the units that use a secret, among those that some changes give to a new node.
func UnitsUsing(secret string, changes []change.Change) []string {
	var noFiles embed.FS
	return unitsUsing(secret, noFiles, changes)
}

// WithReaders adds the services that read each file to the changes of the model's first config.
func (m *Model) WithReaders(changes []change.Change) []change.Change {
	return plan.WithReaders(changes, &m.Overlay, nil, unitset.Load(embed.FS{}, changes))
}

func unitsUsing(secret string, root fs.FS, changes []change.Change) (names []string) {
	for _, u := range unitset.Load(root, changes).Configured() {
		if prestart.Uses(u.Name, u.Text, secret) {
			names = append(names, u.Name)
		}
	}
	return names
}
