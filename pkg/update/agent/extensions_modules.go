package agent

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// An image has the modules that Debian has not signed in unsignedModules, and in the kernel's
// directory only links to loadableModules.
const (
	unsignedModules = "usr/lib/corebox/modules"
	loadableModules = "run/corebox/modules"
)

// ProvideModules fills loadableModules after a merge: with signed copies in a signed release, and
// else with links back.
func (x Extensions) ProvideModules() error {
	files, _ := filepath.Glob(x.path(unsignedModules, "*.ko")) // the pattern is valid
	if len(files) == 0 {
		return nil
	}
	if err := os.MkdirAll(x.path(loadableModules), 0o755); err != nil {
		return err
	}
	// Without Secure Boot the kernel takes them unsigned too, so they are provided in any case.
	signatures, problems := x.moduleSignatures()
	for _, file := range files {
		if err := provideModule(file, x.path(loadableModules, filepath.Base(file)), signatures); err != nil {
			problems = errors.Join(problems, fmt.Errorf("cannot provide %s: %w", file, err))
		}
	}
	return problems
}

func provideModule(from, to string, signatures []extension.ModuleSignature) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if len(signatures) == 0 {
		return os.Symlink(from, to)
	}
	module, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	digest := sha256.Sum256(module)
	i := slices.IndexFunc(signatures, func(s extension.ModuleSignature) bool { return s.Digest == digest && len(s.Trailer) > 0 })
	if i < 0 {
		return errors.Join(errors.New("the release has no signature for it; its publisher has to sign it with a current updatectl"), os.Symlink(from, to))
	}
	return atomicfile.Write(to, append(module, signatures[i].Trailer...), 0o644)
}

// checkModules fails if ProvideModules has left one out, or without its signature in a signed release.
func (x Extensions) checkModules() (err error) {
	files, _ := filepath.Glob(x.path(unsignedModules, "*.ko")) // the pattern is valid
	for _, file := range files {
		name := filepath.Base(file)
		provided, statErr := os.Lstat(x.path(loadableModules, name))
		switch {
		case statErr != nil:
			err = errors.Join(err, fmt.Errorf("the module %s cannot be loaded; see 'journalctl -u systemd-sysext'", name))
		case x.isSigned() && !provided.Mode().IsRegular():
			err = errors.Join(err, fmt.Errorf("the module %s has no signature; see 'journalctl -u systemd-sysext'", name))
		}
	}
	return err
}

func (x Extensions) isSigned() bool {
	line, _ := os.ReadFile(x.path("proc/cmdline")) // a test's root may have none
	return slices.Contains(strings.Fields(string(line)), kargs.Signed)
}

// moduleSignatures returns none in a release that is not signed.
func (x Extensions) moduleSignatures() ([]extension.ModuleSignature, error) {
	if !x.isSigned() {
		return nil, nil
	}
	section, err := runningSection(extension.SignatureSection)
	if err != nil {
		return nil, fmt.Errorf("cannot read the signatures of the modules: %w", err)
	}
	return extension.ParseSignatures(section)
}

func runningSection(name string) ([]byte, error) {
	disk, err := bootdisk.Open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = disk.Close() }() // it is only read
	_, image, err := disk.Source()
	if err != nil {
		return nil, err
	}
	return uki.Read(image, name)
}
