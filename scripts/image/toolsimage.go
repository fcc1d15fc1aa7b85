package main

import (
	"fmt"

	"github.com/corebox-os/corebox/scripts/image/root"
)

// toolsImagePath is where pkg/disk/toolsimage looks for the image.
const toolsImagePath = "usr/lib/corebox/tools/tools.erofs"

// addToolsImage puts the programs of rootfs/tools into the root, as one EROFS file.
// rootPackages are the unpacked packages that the root's own libraries came from.
func (s *base) addToolsImage(system *root.Tree, rootPackages []string) error {
	tools := root.NewTree()
	packages, err := s.take(tools, toolsImageList)
	if err != nil {
		return err
	}
	if err := tools.Libraries(append(packages, rootPackages...)); err != nil {
		return err
	}
	for _, name := range tools.Names() {
		f, _ := tools.Get(name)
		if !f.Mode.IsDir() && system.Has(name) {
			tools.Remove(name) // the loader also searches the root
		}
	}
	data, err := produce("tools.erofs", func(image string) error {
		if _, err := s.erofs(tools, image); err != nil {
			return fmt.Errorf("cannot create the tools image: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	system.Text(toolsImagePath, data)
	return nil
}
