package fat

import "fmt"

// Patch gives a file new data that differs from the old in at most one sector. It writes that
// sector in place, so it is atomic and needs no free space.
func (f *FS) Patch(name string, data []byte) error {
	e, err := f.Stat(name)
	if err != nil {
		return err
	}
	old, err := f.ReadFile(name, int64(len(data)))
	if err != nil {
		return err
	}
	if len(old) != len(data) || len(differing(old, data)) > 1 {
		return fmt.Errorf("cannot change %s in place: more than one sector differs", name)
	}
	file := contents{f, f.chain(e.first(), e.Size())}
	for _, at := range differing(old, data) {
		if _, err := file.WriteAt(data[at:min(at+atomicUnit, len(data))], int64(at)); err != nil {
			return fmt.Errorf("cannot write %s: %w", name, err)
		}
	}
	return f.dev.Sync()
}
