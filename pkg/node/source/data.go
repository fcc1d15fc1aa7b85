package source

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// This file has what it takes to write a seed, which a workstation without Linux does too.

// Data is what a source provides. Any part may be empty.
type Data struct {
	Name     string // of the source, for messages; "" if there is none
	Config   []byte
	Keys     []string // for the default user
	Hostname string
	Warnings []string
	Vendor   []byte // cloud-init's vendor data
	Files    []File // in the order of writing

	// network is read late, so that a mistake in it does not cost the keys.
	network func(*document.Report) *network.Config
	// networkConfig is the text of that, if it is a NoCloud network-config.
	networkConfig []byte
	instance      string

	// Only a seed of `nodectl install` has these: the drive that it hides, and the text of its hosterKeysFile.
	hiddenDrive func() (Data, error)
	hosterKeys  []byte
}

// carriedFile has Data.Files. Only a seed of `nodectl install` has it.
const carriedFile = "files"

// A File is a setting that `nodectl install` gives a node beside its config.
type File struct {
	Path      string `json:"path"`
	Text      string `json:"text"`
	IsPrivate bool   `json:"hostKey,omitempty"` // only root may read it
}

// SeedDir is the directory on the ESP where the installer leaves a NoCloud seed.
const SeedDir = "corebox-seed"

// A layout names the files of a kind of config drive.
type layout struct {
	label, dir                          string
	userData, metadata, vendor, network string
}

func noCloud(label, dir string) layout {
	return layout{label, dir, "user-data", "meta-data", "vendor-data", "network-config"}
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

// Lines returns the lines of a text that are neither blank nor comments.
func Lines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// ReadKeys takes a public SSH key, or the name of a file with some.
func ReadKeys(keyOrFile string) ([]string, error) {
	text, err := os.ReadFile(keyOrFile)
	if err != nil && !strings.Contains(keyOrFile, " ") {
		return nil, err
	} else if err != nil {
		text = []byte(keyOrFile)
	}
	keys := Lines(string(text))
	for _, key := range keys {
		if err := authorized.Check(key); err != nil {
			return nil, fmt.Errorf("malformed SSH key: %w; expected a .pub file or its line", err)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s holds no key", keyOrFile)
	}
	return keys, nil
}
