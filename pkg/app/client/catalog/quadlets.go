package catalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

const quadletDir = "/etc/containers/systemd"

func isQuadlet(name string) bool { return slices.Contains(quadlet.Extensions, filepath.Ext(name)) }

// readQuadlets returns the config that puts one Quadlet file, or a directory with its drop-ins and
// environment files, into the generator's directory.
func readQuadlets(name string) (provision.Document, error) {
	dir, top := name, "."
	if info, err := os.Stat(name); err != nil {
		return provision.Document{}, err
	} else if !info.IsDir() {
		dir, top = filepath.Dir(name), filepath.Base(name)
	}
	files, config, found := os.DirFS(dir), groupconfig.New(), false
	err := fs.WalkDir(files, top, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == ".git" && entry.IsDir():
			return fs.SkipDir
		case entry.IsDir(), strings.HasPrefix(entry.Name(), ".git"), strings.HasPrefix(entry.Name(), "README"):
			return nil
		case isQuadlet(file) && path.Dir(file) != ".":
			return fmt.Errorf("%s is in a subdirectory; move it up, or make that directory a group of its own", file)
		case slices.Contains([]string{".pod", ".kube"}, path.Ext(file)):
			return fmt.Errorf("%s: %s files are not supported; use %s", file, path.Ext(file), strings.Join(quadlet.Extensions, ", "))
		case slices.Contains([]string{".service", ".timer", ".socket"}, path.Ext(file)):
			return fmt.Errorf("%s is a systemd unit and no Quadlet file; put it into a Butane config", file)
		}
		info, err := fs.Stat(files, file)
		if err != nil {
			return err
		}
		found = found || isQuadlet(file)
		config.Add(path.Join(quadletDir, file), 0o644|hostfile.Mode(files, file, info)&0o111, "local", file)
		return nil
	})
	if err == nil && !found {
		err = errors.New("it has neither a compose.yaml nor Quadlet files")
	}
	return provision.Document{Name: name, Text: config.Encode(), Files: files}, err
}
