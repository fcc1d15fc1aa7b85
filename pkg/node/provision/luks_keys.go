//go:build !client

package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
)

// A GeneratedKey opens an encrypted volume whose config has no key_file.
type GeneratedKey struct{ Volume, UUID, Key string }

// GeneratedKeys returns those of the node below root. Beside an error, it returns the keys that it could read.
func GeneratedKeys(root string) (keys []GeneratedKey, err error) {
	n := &Node{Root: root}
	volumes, err := jsonfile.ReadOptional[[]disks.Encrypted](n.path(volumesFile))
	if len(volumes) == 0 {
		return nil, err
	}
	storage, err := n.appliedStorage()
	if err != nil {
		return nil, err
	}
	var failures []error
	for _, v := range volumes {
		isOwners := slices.ContainsFunc(storage.Luks, func(l types.Luks) bool { return l.Name == v.Name && disks.HasKeyFile(l) })
		if isOwners {
			continue
		}
		key, err := os.ReadFile(n.path(path.Join(keysDir, v.Name)))
		if err != nil {
			failures = append(failures, err)
			continue
		}
		keys = append(keys, GeneratedKey{Volume: v.Name, UUID: v.UUID, Key: string(key)})
	}
	return keys, errors.Join(failures...)
}

// appliedStorage returns the disks and file systems of the first boot.
func (n *Node) appliedStorage() (storage types.Storage, err error) {
	own, _, err := n.applied()
	if err != nil || own.Storage == "" {
		return storage, err
	}
	if err := json.Unmarshal([]byte(own.Storage), &storage); err != nil {
		return storage, fmt.Errorf("cannot read %s: %w", appliedFile, err)
	}
	return storage, nil
}
