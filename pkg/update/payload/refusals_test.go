package payload

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// Several checks overlap, so each is recognized by its message.
func TestEachPartOfASlotMustFitTheOthers(t *testing.T) {
	dir, rebuilt := payloadtest.Slot(t, "1", noise(1, 9000)), payloadtest.Slot(t, "1", noise(2, 9000))
	for _, c := range []struct {
		name string
		data []byte
		want string
	}{
		{ukiFile, read(t, rebuilt, ukiFile), "lacks roothash="},
		{verityFile, read(t, rebuilt, verityFile), "is not its hash tree"},
		{rootFile, read(t, rebuilt, rootFile), "its root hash is"},
		{rootFile, append(read(t, dir, rootFile), noise(3, verity.Block)...), "covers"},
		{loaderFile, nil, "the bootloader has 0 bytes"},
	} {
		own := read(t, dir, c.name)
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name), c.data, 0o666))
		_, err := Describe(dir)
		require.ErrorContains(t, err, c.want)
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name), own, 0o666))
	}
	_, err := Describe(payloadtest.Slot(t, "", noise(1, 9000)))
	require.Error(t, err)
}

func TestWhyAJobStops(t *testing.T) {
	_, u := smallUpdates(t)
	failure := errors.New("the disk has failed")
	failLastSync := func(n *node) {
		loader := n.devices[3]
		want, failed := read(t, u.to, loaderFile), false
		n.Save, loader.fault = nil, func() error {
			if failed || !bytes.Equal(loader.cache, want) {
				return nil
			}
			failed = true
			return failure
		}
	}
	for _, c := range []struct {
		change func(*node)
		want   string
	}{
		{func(n *node) { n.Want.Root.Size = 0 }, "the root has"},
		{func(n *node) { n.Want.Root.Size++ }, "the root has"},
		{func(n *node) { n.Want.Root.Size = maxRoot + verity.Block }, "the root has"},
		{func(n *node) { n.Want.Verity.Size++ }, "the hash tree has"},
		{func(n *node) { n.Want.UKI.Size = 0 }, "the UKI has"},
		{func(n *node) { n.Want.UKI.Size = maxUKI + 1 }, "the UKI has"},
		{func(n *node) { n.Want.Loader.Size = maxLoader + 1 }, "the bootloader has"},
		{func(n *node) { n.Want.UKI.SHA256 = n.Want.Root.SHA256 }, "another image"},
		{func(n *node) { n.Loader = nil }, "no file to write"},
		{func(n *node) { n.Info.Size = 1 }, "past the end"},
		{func(n *node) { n.Info.Size-- }, "it claims"},
		{func(n *node) { n.Info.Size = int64(u.boundaries(t)[1]) }, "it yields"},
		{func(n *node) { n.served[0]++ }, "its format is"},
		{func(n *node) { n.served[headerSize]++ }, "its SHA-256 is"},
		{func(n *node) { n.served = n.served[:1] }, "truncated"},
		{func(n *node) { n.served = n.served[:headerSize+1] }, "truncated"},
		{func(n *node) { n.Save = func(Checkpoint) error { return failure } }, failure.Error()},
		{failLastSync, failure.Error()},
		{func(n *node) { failLastSync(n); n.Save = func(Checkpoint) error { return nil } }, failure.Error()},
	} {
		n := u.node(t)
		c.change(n)
		require.ErrorContains(t, Apply(t.Context(), n.Job), c.want)
	}
}
