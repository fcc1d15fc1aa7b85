package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// lintLocks checks the units of each lock. lintFile reports a file that cannot be parsed.
func (p *planner) lintLocks() {
	var locks []lockfile.Lock
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		if !lockfile.Is(name) {
			continue
		}
		at := p.origin[name]
		lock, err := lockfile.Parse(name, string(p.wanted[name].Data))
		if err != nil {
			continue
		}
		for _, other := range locks {
			if err := lock.Conflict(other); err != nil {
				p.Errorf(at, "%s: %v", name, err)
			}
		}
		locks = append(locks, lock)
		for _, unit := range lock.Units {
			if !p.hasUnit(at, unit) {
				p.undefined(at, "%s: there is no unit %s", name, unit)
			}
		}
		for _, unit := range lock.Guarded() {
			// A release without locks would start it, after a rollback.
			if p.isEnabled(at, unit) {
				p.Errorf(at, "%s must not be enabled, because the holder of the lock %s starts it; remove its [Install] section", unit, lock.Name)
			}
		}
	}
}

// isEnabled reports whether the config makes a unit start at boot.
func (p *planner) isEnabled(at position, unit string) bool {
	if file := p.findUnit(at, unit); strings.HasPrefix(file, quadletDir) {
		install := p.installSection(at, unit, file)
		if len(install["WantedBy"])+len(install["RequiredBy"])+len(install["UpheldBy"]) > 0 {
			return true
		}
	}
	for name := range p.origin {
		pulls := slices.Contains([]string{".wants", ".requires", ".upholds"}, path.Ext(path.Dir(name)))
		if pulls && path.Base(name) == unit && p.wanted[name].Kind == change.Symlink {
			return true
		}
	}
	return false
}
