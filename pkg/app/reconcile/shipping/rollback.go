package shipping

import (
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// NoteRollBack follows a rollback of the data, which has brought the requested files back into the writable mounts. With the
// receipts of the failed version, those files would pass for the services' own, and the next deploy would not deliver its files.
func NoteRollBack(f *state.Facts) error {
	if !f.HasFiles {
		return nil
	}
	s, err := begin(f, nil)
	if err != nil {
		return err
	}
	for name := range s.delivered {
		if _, isWanted := s.files[name]; !isWanted {
			s.intents[name] = ""
		}
	}
	for name, file := range s.files {
		if s.delivered[name] != fingerprint(file) {
			s.intents[name] = fingerprint(file)
		}
	}
	if len(s.intents) == 0 {
		return nil
	}
	root, err := s.openRoots()
	if err != nil {
		return err
	}
	defer root.close()
	return s.catchUp(root, s.delivered)
}
