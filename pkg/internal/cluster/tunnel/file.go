package tunnel

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/atomicfile"
)

// File has a node's Config. It exists only while the node has peers. Release 0.7.0 does not read it.
const File = "/var/lib/corebox/cluster/tunnel.json"

// Load returns the config below a root directory, or the zero value if there is none.
func Load(root string) (Config, error) {
	var c Config
	text, err := os.ReadFile(filepath.Join(root, File))
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if err == nil && len(c.Peers) > 0 && len(c.Addresses) == 0 {
		err = errors.New("it lacks the node's address")
	}
	if err != nil {
		return Config{}, fmt.Errorf("cannot read %s: %w", File, err)
	}
	return c, nil
}

// Save replaces the file.
func (c Config) Save(root string) error {
	text, err := json.Marshal(c)
	if err == nil {
		err = atomicfile.Write(filepath.Join(root, File), text, 0o644)
	}
	if err != nil {
		return fmt.Errorf("cannot store the tunnel's peers for the next boot: %w", err)
	}
	return nil
}
