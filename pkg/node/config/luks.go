package config

import (
	"fmt"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"
)

// maxKeyFile is the size of the largest key file that cryptsetup reads.
const maxKeyFile = 8 << 20

// volumeKeys reads the key files of storage.luks.
func (l *loader) volumeKeys(c *Config) map[string][]byte {
	keys := map[string][]byte{}
	for i, volume := range c.Storage.Luks {
		file, path := volume.KeyFile, fmt.Sprintf("storage.luks.%d.keyFile", i)
		if file.Source == nil || *file.Source == "" {
			continue
		}
		// resource would print the hash of a key that does not match, which helps to guess it.
		want := file.Verification.Hash
		file.Verification = types.Verification{}
		key, ok := l.resource(c, file, path)
		switch {
		case !ok:
		case want != nil && !strings.EqualFold(digest(key, *want), *want):
			l.Errorf(c.At("%s.verification.hash", path), "does not match the key")
		case len(key) == 0 || len(key) > maxKeyFile:
			l.Errorf(c.At("%s", path), "a key must have between 1 byte and %d MiB", maxKeyFile>>20)
		default:
			keys[volume.Name] = key
		}
	}
	return keys
}
