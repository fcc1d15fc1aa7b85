// Package modules loads kernel modules from the verified root while the initramfs runs, which has
// no modprobe.
package modules

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/kmod"
)

// A Root has the modules of the running kernel.
type Root struct{ modules *kmod.Modules }

// Open reads the list of modules of the root that is mounted at dir.
func Open(dir string) (Root, error) {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return Root{}, err
	}
	config, err := kmod.ReadConfig(nil, "")
	if err != nil {
		return Root{}, err
	}
	modules, err := kmod.Open(filepath.Join(dir, "usr/lib/modules", unix.ByteSliceToString(name.Release[:])), config)
	return Root{modules}, err
}

// Load loads a module and those that it depends on.
func (r Root) Load(name string) error {
	steps, err := r.modules.Plan(name, kmod.Choice{})
	if err != nil {
		return err
	}
	for _, step := range steps {
		if step.Path == "" || kmod.IsLoaded(step.Name) {
			continue
		}
		if err := kmod.Load(step.Path, ""); err != nil && !step.Optional {
			return err
		}
	}
	return nil
}
