// Package needs finds what the files of an image name and the image does not have. The image
// is made by leaving things out of Debian's packages, so nothing else would notice a rule
// without its program or a driver without its firmware. The image builder calls it, and fails
// unless rootfs/left-out gives a reason for each result.
package needs

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// A Kind says what sort of thing is needed. It is also the first word of a section of a
// list of omissions.
type Kind string

// The kinds, and the form of their names.
const (
	Program  Kind = "program"  // an absolute path
	Unit     Kind = "unit"     // a unit's name, or that of its template
	Module   Kind = "module"   // a kernel module's name or alias
	Firmware Kind = "firmware" // a path or a glob below /usr/lib/firmware
	Library  Kind = "library"  // the soname of a library that is opened with dlopen
	File     Kind = "file"     // the absolute path of a file of a package
)

// A Need is something that a file of the image names.
type Need struct {
	Kind Kind
	Name string
	By   string // the file that names it, or the package that has it
}

func (n Need) String() string { return fmt.Sprintf("%s %s, named by %s", n.Kind, n.Name, n.By) }

// Named returns what the units, udev rules, kernel modules and programs of a tree name,
// whether the tree has it or not.
func Named(tree *root.Tree) ([]Need, error) {
	var all []Need
	for _, name := range tree.Names() {
		f, _ := tree.Get(name)
		read := readerOf(name, f)
		if read == nil {
			continue
		}
		data, err := f.Contents()
		if err != nil {
			return nil, err
		}
		found, err := read(data)
		if err != nil {
			return nil, fmt.Errorf("cannot read /%s: %w", name, err)
		}
		for _, need := range found {
			need.By = "/" + name
			all = append(all, need)
		}
	}
	return all, nil
}

// readerOf returns the function that finds the needs in a file, or nil if it can have none.
func readerOf(name string, f root.File) func([]byte) ([]Need, error) {
	shared := strings.Contains(path.Base(name), ".so")
	switch {
	case !f.Mode.IsRegular():
		return nil
	case strings.HasPrefix(name, "usr/lib/systemd/system/"), strings.HasPrefix(name, "etc/systemd/system/"):
		return ofUnit
	case path.Ext(name) == ".rules":
		return ofRules
	case path.Base(path.Dir(name)) == "modules-load.d":
		return ofModuleList
	case path.Ext(name) == ".ko":
		return ofModule
	case shared || f.Mode&0o111 != 0:
		return ofProgram
	}
	return nil
}

// Missing returns those of Named that are absent. modules is the index of the tree's modules.
func Missing(tree *root.Tree, modules *kmod.Modules) ([]Need, error) {
	named, err := Named(tree)
	if err != nil {
		return nil, err
	}
	names := tree.Names()
	return slices.DeleteFunc(named, func(need Need) bool { return present(need, tree, names, modules) }), nil
}

func present(need Need, tree *root.Tree, names []string, modules *kmod.Modules) bool {
	has := func(name string) bool { return tree.Resolve(name) != "" }
	switch need.Kind {
	case Unit:
		return has("usr/lib/systemd/system/"+need.Name) || has("etc/systemd/system/"+need.Name)
	case Module:
		_, _, err := modules.Lookup(need.Name)
		return err == nil
	case Library:
		return slices.ContainsFunc(arch.All(), func(a arch.Arch) bool { return has(a.Libraries() + "/" + need.Name) })
	case Firmware:
		return slices.ContainsFunc(names, func(name string) bool { return kmod.Match("usr/lib/firmware/"+need.Name, name) })
	}
	return has(need.Name)
}

// Untaken returns the files of an unpacked package that the tree lacks. A link is not among
// them, since it goes where its target goes; nor is documentation.
func Untaken(tree *root.Tree, name, dir string) ([]Need, error) {
	var untaken []Need
	err := filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside := strings.TrimPrefix(file, dir)
		if inside == "/usr/share" {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() && !tree.Has(inside[1:]) {
			untaken = append(untaken, Need{Kind: File, Name: inside, By: "the package " + name})
		}
		return nil
	})
	return untaken, err
}
