package installer

import (
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// Seed makes Write leave a config and keys for the default user on the new disk's ESP, where
// its first boot finds them. Either may be empty.
func (s *Source) Seed(config []byte, keys []string) {
	if len(keys) > 0 {
		s.esp = append(s.esp, fat.File{Path: source.SeedDir + "/meta-data", Data: source.Metadata(keys)})
	}
	if len(config) > 0 {
		s.esp = append(s.esp, fat.File{Path: source.SeedDir + "/user-data", Data: config})
	}
}

// ReadKeys takes a public SSH key, or the name of a file with some.
func ReadKeys(keyOrFile string) ([]string, error) { return source.ReadKeys(keyOrFile) }
