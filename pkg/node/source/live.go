//go:build !client

package source

import (
	"encoding/json"
	"io/fs"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/internal/boot/live"
)

// embedded returns the config that init has copied from the live ISO, if it has one.
func embedded(files fs.FS) (Data, error) {
	text, err := readOptional(files, live.Config)
	if text == nil {
		return Data{}, err
	}
	return Data{Name: "live/" + live.Config, Config: text}, nil
}

// Seed returns the files for an ESP from which a first boot reads the same data. complete is false
// if the source describes the network in a format that a NoCloud seed cannot hold.
func (d Data) Seed() (files []fat.File, complete bool) {
	if d.Name == "" {
		return nil, true
	}
	metadata, _ := json.Marshal(struct { // strings always marshal
		ID       string   `json:"instance-id"`
		Hostname string   `json:"local-hostname,omitempty"`
		Keys     []string `json:"public-keys,omitempty"`
	}{"corebox", d.Hostname, d.Keys})
	l := noCloud("", SeedDir)
	for _, f := range []fat.File{{Path: l.metadata, Data: metadata}, {Path: l.userData, Data: d.Config}, {Path: l.vendor, Data: d.Vendor}, {Path: l.network, Data: d.networkConfig}} {
		if len(f.Data) > 0 {
			files = append(files, fat.File{Path: SeedDir + "/" + f.Path, Data: f.Data})
		}
	}
	if len(d.Files) > 0 {
		carried, _ := json.Marshal(d.Files) // no field can fail
		files = append(files, fat.File{Path: SeedDir + "/" + carriedFile, Data: carried})
	}
	return files, d.network == nil || len(d.networkConfig) > 0
}
