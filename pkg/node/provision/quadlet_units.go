package provision

import (
	"embed"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// GeneratedUnits returns the names of the units that a config's Quadlet files and fstab become. A template is a pattern
// for path.Match, such as web@*.service.
func GeneratedUnits(changes []change.Change) (patterns []string) {
	var noFiles embed.FS
	for _, u := range unitset.Load(noFiles, changes).Configured() {
		if u.IsGenerated {
			patterns = append(patterns, unitset.Pattern(u.Name))
		}
	}
	return patterns
}
