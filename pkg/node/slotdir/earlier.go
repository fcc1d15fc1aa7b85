package slotdir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// installedPatterns match all slots of scripts/release/install, which keeps the one that it replaces.
var installedPatterns = []string{"slot", "slot.previous", "*/slot", "*/slot.previous"}

// AddEarlier opens images, as in Choice.Images, that nodes may run. No server is given one of them.
func (s *Source) AddEarlier(images []string) error {
	for _, image := range images {
		named := Source{scratch: s.scratch}
		if err := named.addImage(image); err != nil {
			return err
		}
		s.earlier = append(s.earlier, named.slots...)
	}
	return nil
}

// Earlier returns the builds of a version, for any platform, that were added or are installed.
// It leaves out a damaged one, with a warning.
func (s *Source) Earlier(version string) []Slot {
	slots := slices.DeleteFunc(slices.Clone(s.earlier), func(slot Slot) bool { return slot.Version != version })
	for _, dir := range s.installed(version) {
		slot, err := Open(dir)
		if err != nil {
			s.say("warning: " + err.Error())
			continue
		}
		slots = append(slots, slot)
	}
	return slots
}

// installed does not verify the slots, which would read all of their files.
func (s *Source) installed(version string) (dirs []string) {
	for _, pattern := range installedPatterns {
		for _, dir := range below(s.share, pattern) {
			text, err := os.ReadFile(filepath.Join(dir, "version"))
			if err == nil && strings.TrimSpace(string(text)) == version {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}
