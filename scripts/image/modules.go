package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// listedModules returns those of Debian's modules that the lists name or an extra module needs.
func (b *builder) listedModules(kernelDir string, extra []extraModule) (root.Modules, error) {
	var chosen root.Modules
	for _, list := range b.lists("modules") {
		listed, err := root.ChooseModulesFor(list, kernelDir, b.arch)
		if err != nil {
			return root.Modules{}, err
		}
		chosen.Add(listed)
	}
	isExtra := func(name string) bool {
		return slices.ContainsFunc(extra, func(m extraModule) bool { return kmod.Normal(filepath.Base(m.file)) == kmod.Normal(name)+".ko" })
	}
	for _, module := range extra {
		needed, err := root.ModulesNamed(slices.DeleteFunc(slices.Clone(module.depends), isExtra), kernelDir)
		if err != nil {
			return root.Modules{}, fmt.Errorf("%w, which %s needs", err, module.file)
		}
		chosen.Add(needed)
	}
	return chosen, nil
}

// writeModules puts extra modules below a kernel's directory, for depmod to find.
func writeModules(dir string, extra []extraModule) error {
	for _, module := range extra {
		file := filepath.Join(dir, module.file)
		if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
			return err
		}
		if err := os.WriteFile(file, module.data, 0o666); err != nil {
			return err
		}
	}
	return nil
}
