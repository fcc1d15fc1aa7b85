package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

func TestLocksHaveTheListedPackages(t *testing.T) {
	t.Chdir("../..")
	for _, a := range arch.All() {
		listed, err := root.ReadLines(list, a)
		require.NoError(t, err)
		lock, err := debian.ReadLock(lockFile(a))
		require.NoError(t, err)
		var pinned []string
		for _, p := range lock {
			pinned = append(pinned, p.Name)
		}
		require.Subset(t, pinned, listed, "%s lacks a package: run 'make lock'", lockFile(a))
	}
}
