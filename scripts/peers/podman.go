package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

// podman has a lock of its own, because users write Quadlet files for a newer one than Debian's
// stable release has. Only its generator and its manual are used, which need no other package.

func podmanLock(a arch.Arch) string { return strings.Replace(lockFile(a), "packages", "podman", 1) }

func lockPodman(archive *debian.Archive, a arch.Arch) error {
	fmt.Printf("== %s\n", podmanLock(a))
	const comment = "Debian's newest podman, whose Quadlet generator the tests compare with: name, version, SHA-256.\n`make lock` writes this file.\n"
	return archive.Relock(podmanLock(a), comment, []string{"podman"}, os.Stdout)
}

func printPodman(archive *debian.Archive) error {
	pinned, err := debian.ReadLock(podmanLock(arch.Host()))
	if err != nil {
		return err
	}
	used, err := archive.Fetch(pinned, warn)
	if err != nil {
		return err
	}
	for _, p := range used {
		fmt.Println(archive.Dir(p))
	}
	return nil
}

func warn(text string) { fmt.Fprintln(os.Stderr, "peers: warning:", text) }
