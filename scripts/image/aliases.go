package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/kmod"
)

// earlyAliases returns the list by which init finds the drivers of the host's storage controllers.
// It leaves USB out: its disks appear long after the driver is loaded.
func (s *base) earlyAliases() ([]byte, error) {
	dir := path.Join("lib/modules", s.kernel)
	aliases, err := os.ReadFile(filepath.Join(s.modules, "usr", dir, "modules.alias"))
	if err != nil {
		return nil, err
	}
	depends, err := os.ReadFile(filepath.Join(s.modules, "usr", dir, "modules.dep"))
	if err != nil {
		return nil, err
	}
	patterns, needs := map[string][]string{}, map[string][]string{}
	for line := range strings.Lines(string(aliases)) {
		var pattern, module string
		if _, err := fmt.Sscanf(line, "alias %s %s", &pattern, &module); err == nil && strings.Contains(pattern, ":") {
			patterns[module] = append(patterns[module], pattern)
		}
	}
	for line := range strings.Lines(string(depends)) {
		file, rest, _ := strings.Cut(line, ":")
		needs[file] = strings.Fields(rest)
	}
	var list []byte
	for _, file := range s.early {
		name, _, _ := strings.Cut(path.Base(file), ".")
		own := patterns[kmod.Normal(name)]
		if len(own) == 0 || !strings.Contains(file, "drivers/") || strings.Contains(file, "/usb/") {
			continue
		}
		for _, module := range s.early { // each after those that it depends on
			if module == file || slices.Contains(needs[file], module) {
				list = fmt.Appendf(list, "/%s/%s ", dir, module)
			}
		}
		list = fmt.Appendf(list, "\t%s\n", strings.Join(own, " "))
	}
	return list, nil
}
