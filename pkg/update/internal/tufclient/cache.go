package tufclient

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// A cache is the directory of verified metadata; "" stores nothing. Signed files are
// verified again from the configured root at each use, so those of another repository, and
// damaged ones, have no effect. Roots are named by content and never removed: revocations
// survive a change of repository and back.
type cache string

const cachedManifest = "manifest"

// errStore is a fault of the node, for which no other mirror can make up.
var errStore = errors.New("cannot store metadata")

// get returns nil for a file that cannot be read.
func (c cache) get(key string) []byte {
	if c == "" {
		return nil
	}
	data, _ := os.ReadFile(filepath.Join(string(c), key+".json"))
	return data
}

func (c cache) put(key string, data []byte) error {
	if c == "" || bytes.Equal(c.get(key), data) {
		return nil
	}
	if err := c.write(key, data); err != nil {
		return fmt.Errorf("%w: %w", errStore, err)
	}
	return nil
}

func (c cache) write(key string, data []byte) error {
	dir := filepath.Clean(string(c))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, key+".json"), data, 0o644); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

func rootPrefix(version int64) string { return fmt.Sprintf("root.%d.", version) }

func (c cache) addRoot(version int64, data []byte) error {
	return c.put(fmt.Sprintf("%s%x", rootPrefix(version), sha256.Sum256(data)), data)
}

// roots returns every stored root with a version.
func (c cache) roots(version int64) (roots [][]byte, err error) {
	entries, err := os.ReadDir(string(c))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read stored metadata: %w", err)
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), rootPrefix(version)) {
			data, err := os.ReadFile(filepath.Join(string(c), entry.Name()))
			if err != nil {
				return nil, fmt.Errorf("cannot read stored metadata: %w", err)
			}
			roots = append(roots, data)
		}
	}
	return roots, nil
}
