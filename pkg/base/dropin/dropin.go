// Package dropin finds the configuration that stands in several folders, as systemd,
// sysctl and modprobe do: /etc/x.d is stronger than /run/x.d, and that than /usr/lib/x.d.
package dropin

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Files returns the files in dirs that end in .conf, sorted by their names. The first
// folder that has a name hides the others of it. A path that is a file is taken as it is.
func Files(dirs []string) ([]string, error) {
	paths := map[string]string{}
	for _, dir := range dirs {
		if info, err := os.Stat(dir); err == nil && !info.IsDir() {
			paths[filepath.Base(dir)] = dir
			continue
		}
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if _, hidden := paths[e.Name()]; !hidden && strings.HasSuffix(e.Name(), ".conf") {
				paths[e.Name()] = filepath.Join(dir, e.Name())
			}
		}
	}
	return lists.InKeyOrder(paths), nil
}
