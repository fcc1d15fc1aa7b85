// Package groupconfig writes the configs that stand for Quadlet files, and for the services that a node is assigned.
// The catalog calls it on the workstation, and the follower in each node's noded.
package groupconfig

import (
	"encoding/json"
	"io/fs"
)

// A Config has files and symbolic links.
type Config struct {
	Variant string `json:"variant"`
	Version string `json:"version"`
	Storage struct {
		Files       []File `json:"files"`
		Links       []Link `json:"links,omitempty"`
		Directories []File `json:"directories,omitempty"`
	} `json:"storage"`
}

// A Link is a symbolic link.
type Link struct {
	Path   string `json:"path"`
	Target string `json:"target"`
}

// A File has its content inline, or names a local file.
type File struct {
	Path     string            `json:"path"`
	Mode     fs.FileMode       `json:"mode"`
	Contents map[string]string `json:"contents,omitempty"`
}

// New returns an empty config.
func New() *Config { return &Config{Variant: "fcos", Version: "1.5.0"} }

// Add takes the kind of source, "inline" or "local", and its value.
func (b *Config) Add(path string, mode fs.FileMode, kind, source string) {
	b.Storage.Files = append(b.Storage.Files, File{path, mode, map[string]string{kind: source}})
}

// Encode returns the config as JSON, which is YAML too.
func (b *Config) Encode() []byte {
	text, _ := json.MarshalIndent(b, "", " ") // no field can fail
	return text
}
