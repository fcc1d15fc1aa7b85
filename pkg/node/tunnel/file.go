package tunnel

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

const (
	// File has a node's Config. It exists only while the node has peers.
	File = "/var/lib/corebox/cluster/tunnel.json"
	// SpareFile is a copy, which counts only while File is damaged.
	SpareFile = File + ".spare"
)

// Load returns the config below a root directory, or the zero value if there is none. It fails only if both files are damaged.
func Load(root string) (Config, error) {
	c, err := read(filepath.Join(root, File))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if spare, err := read(filepath.Join(root, SpareFile)); err == nil {
		return spare, nil
	}
	return Config{}, fmt.Errorf("cannot read %s: %w", File, err)
}

func read(path string) (Config, error) {
	var c Config
	if err := jsonfile.Read(path, &c); err != nil {
		return Config{}, err
	}
	if len(c.Peers) == 0 || len(c.Addresses) == 0 {
		return Config{}, errors.New("it lacks the peers or the node's address")
	}
	addresses := slices.Clone(c.Addresses)
	for _, p := range c.Peers {
		addresses = append(addresses, p.Addresses...)
	}
	for _, f := range c.Floating {
		addresses = append(addresses, f.Address)
	}
	if slices.Contains(addresses, netip.Addr{}) {
		return Config{}, errors.New("it has an empty address")
	}
	return c, nil
}

// Save replaces each file that differs, so it also repairs a damaged one.
func (c Config) Save(root string) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	for _, file := range []string{File, SpareFile} {
		path := filepath.Join(root, file)
		if err := atomicfile.Update(path, text, 0o644); err != nil {
			return fmt.Errorf("cannot store the tunnel's peers for the next boot: %w", err)
		}
	}
	return nil
}
