package root

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/kmod"
)

// Modules is what rootfs/modules chooses from the modules of a kernel.
type Modules struct {
	All   []string // files below the kernel's folder, as in modules.dep, sorted
	Early []string // those of the initramfs, each after what it depends on
}

// ChooseModulesFor reads a list of module names and globs, and the modules.dep that tells
// what they depend on. A name that neither the folder nor the kernel itself has is an
// error.
func ChooseModulesFor(list, kernel string, a arch.Arch) (Modules, error) {
	depends, byName, err := readDepends(filepath.Join(kernel, "modules.dep"))
	if err != nil {
		return Modules{}, err
	}
	lines, err := ReadLines(list, a)
	if err != nil {
		return Modules{}, err
	}
	var chosen Modules
	for _, line := range lines {
		fields := strings.Fields(line)
		early := fields[0] == "early"
		marked := early && len(fields) == 2
		if len(fields) > 1 && !marked {
			return Modules{}, fmt.Errorf("cannot read %q in %s: expected one module a line, or 'early' and a module", line, list)
		}
		files := match(byName, kmod.Normal(fields[len(fields)-1]))
		if len(files) == 0 {
			return Modules{}, fmt.Errorf("cannot find module %s of %s in kernel %s", fields[len(fields)-1], list, filepath.Base(kernel))
		}
		for _, file := range files {
			// modules.dep names the deepest dependency last.
			for _, file := range slices.Backward(append([]string{file}, depends[file]...)) {
				chosen.All = append(chosen.All, file)
				if early && !slices.Contains(chosen.Early, file) {
					chosen.Early = append(chosen.Early, file)
				}
			}
		}
	}
	slices.Sort(chosen.All)
	chosen.All = slices.Compact(chosen.All)
	return chosen, nil
}

// ModulesNamed returns the modules of exact names, with what they depend on.
func ModulesNamed(names []string, kernel string) (Modules, error) {
	depends, byName, err := readDepends(filepath.Join(kernel, "modules.dep"))
	if err != nil {
		return Modules{}, err
	}
	var chosen Modules
	for _, name := range names {
		file, ok := byName[moduleName(name)]
		if !ok {
			return Modules{}, fmt.Errorf("cannot find module %s in kernel %s", name, filepath.Base(kernel))
		}
		chosen.Add(Modules{All: append([]string{file}, depends[file]...)})
	}
	return chosen, nil
}

// Add joins another choice to m. Its early modules are loaded after those of m.
func (m *Modules) Add(other Modules) {
	m.All = append(m.All, other.All...)
	slices.Sort(m.All)
	m.All = slices.Compact(m.All)
	for _, file := range other.Early {
		if !slices.Contains(m.Early, file) {
			m.Early = append(m.Early, file)
		}
	}
}

func readDepends(name string) (depends map[string][]string, byName map[string]string, err error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, nil, err
	}
	depends, byName = map[string][]string{}, map[string]string{}
	for line := range strings.Lines(string(text)) {
		file, rest, _ := strings.Cut(line, ":")
		depends[file] = strings.Fields(rest)
		byName[moduleName(file)] = file
	}
	return depends, byName, nil
}

// moduleName turns kernel/fs/x-y.ko.xz into x_y, as the kernel does.
func moduleName(file string) string {
	name, _, _ := strings.Cut(path.Base(file), ".")
	return strings.ReplaceAll(name, "-", "_")
}

func match(byName map[string]string, pattern string) []string {
	var files []string
	for name, file := range byName {
		if ok, _ := path.Match(pattern, name); ok {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return files
}
