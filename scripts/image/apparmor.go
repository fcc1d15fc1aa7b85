package main

import (
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/scripts/image/root"
)

// appArmor compiles the containers' default profile. It targets the features of AppArmor 3.0,
// which every later kernel loads, so the build host's kernel has no say.
func (s *base) appArmor(t *root.Tree) error {
	parser, err := s.dir("apparmor")
	if err != nil {
		return err
	}
	features := filepath.Join(parser, "etc/apparmor.d/abi/3.0")
	compiled, err := produce("compiled", func(output string) error {
		_, err := s.tool("usr/sbin/apparmor_parser", "apparmor_parser", "--config-file", os.DevNull, "--skip-kernel-load", "--skip-cache",
			"--kernel-features", features, "--policy-features", features, "--ofile", output, "rootfs/docker-default.apparmor")
		return err
	})
	if err != nil {
		return err
	}
	t.Put("usr/lib/corebox/apparmor/docker-default", root.File{Mode: 0o644, Data: compiled})
	return nil
}
