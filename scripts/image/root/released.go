package root

import "github.com/corebox-os/corebox/pkg/base/arch"

// ReadList is ReadListFor on x86-64.
func ReadList(name string) ([]Section, error) { return ReadListFor(name, arch.AMD64) }

// ChooseModules is ChooseModulesFor on x86-64.
func ChooseModules(list, kernel string) (Modules, error) {
	return ChooseModulesFor(list, kernel, arch.AMD64)
}
