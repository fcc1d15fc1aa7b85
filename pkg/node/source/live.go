//go:build !client

package source

import (
	"io/fs"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// embedded returns the config that init has copied from the live ISO, if it has one.
func embedded(files fs.FS) (Data, error) {
	text, err := readOptional(files, live.Config)
	if text == nil {
		return Data{}, err
	}
	return Data{Name: "live/" + live.Config, Config: text}, nil
}
