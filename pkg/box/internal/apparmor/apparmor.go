// Package apparmor chooses the AppArmor profile of a container, and loads the default one. The
// image has that compiled, so a node needs no parser.
package apparmor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
)

const (
	// Default has Docker's name, which users' options and pods refer to.
	Default = "docker-default"
	// Unconfined stands for no profile.
	Unconfined = "unconfined"

	compiledFile = "usr/lib/corebox/apparmor/" + Default
	enabledFile  = "sys/module/apparmor/parameters/enabled"
	profilesFile = "sys/kernel/security/apparmor/profiles"
	replaceFile  = "sys/kernel/security/apparmor/.replace"
)

// A Host is the directory that has a host's /sys and /usr.
type Host string

func (h Host) path(name string) string { return filepath.Join(string(h), name) }

// Enabled reports whether profiles can be applied. Inside a container they usually cannot.
func (h Host) Enabled() bool {
	text, _ := os.ReadFile(h.path(enabledFile)) // absent if the kernel has no AppArmor
	_, err := os.Stat(h.path(profilesFile))
	return strings.HasPrefix(string(text), "Y") && err == nil
}

// HasDefault reports whether containers get a profile without asking for one.
func (h Host) HasDefault() bool {
	_, err := os.Stat(h.path(compiledFile))
	return err == nil && h.Enabled()
}

// Choose returns the name of a container's profile, or "" if the host has none for it. A profile
// that it asks for wins over exempt, as it does over --privileged in Docker.
func (h Host) Choose(host *container.HostConfig, exempt bool) string {
	var asked string
	for _, option := range host.SecurityOpt {
		for _, prefix := range []string{"apparmor=", "apparmor:"} {
			if name, found := strings.CutPrefix(option, prefix); found {
				asked = name
			}
		}
	}
	switch {
	case asked != "" && h.Enabled():
		return asked
	case !h.HasDefault():
		return ""
	case exempt, host.Privileged:
		return Unconfined
	}
	return Default
}

// Ensure loads the default profile if that is the one, and fails if another is not loaded.
func (h Host) Ensure(profile string) error {
	if profile == "" || profile == Unconfined {
		return nil
	}
	loaded, err := os.ReadFile(h.path(profilesFile))
	if err != nil {
		return fmt.Errorf("cannot list the AppArmor profiles: %w", err)
	}
	if strings.Contains("\n"+string(loaded), "\n"+profile+" (") { // NAME (MODE)
		return nil
	}
	if profile != Default || !h.HasDefault() {
		return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("cannot use the AppArmor profile %q: it is not loaded; load it with apparmor_parser", profile))
	}
	compiled, err := os.ReadFile(h.path(compiledFile))
	if err == nil {
		err = os.WriteFile(h.path(replaceFile), compiled, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot load the AppArmor profile %s: %w", Default, err)
	}
	return nil
}
