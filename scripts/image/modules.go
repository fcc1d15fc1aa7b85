package main

import (
	"fmt"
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
