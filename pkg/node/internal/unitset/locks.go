package unitset

import (
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// readLocks notes the units that run only on the holder of a lock. noded starts and stops those, and their drop-in is no change.
func (s *Set) readLocks() {
	for _, file := range s.tree.list(lockfile.Dir) {
		if !lockfile.Is(file) {
			continue
		}
		text, _ := s.tree.ReadFile(file)              // what cannot be read guards nothing
		lock, _ := lockfile.Parse(file, string(text)) // the plan reports an invalid file
		for _, name := range lock.Guarded() {
			s.guarded[s.resolve(name)] = true
		}
	}
}
