//go:build full

package disks

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/dm"
)

// A cryptHost needs no dm-crypt: a second loop device stands in for the open volume.
type cryptHost struct {
	Host
	opened []dm.Crypt
	inside string
}

func newCryptHost(t *testing.T, device string) *cryptHost {
	h := &cryptHost{Host: testHost("", device), inside: loopDisk(t, 8)}
	h.Keys = filepath.Join(t.TempDir(), "keys")
	h.Run = func(...string) error { return nil }
	h.OpenCrypt = func(c dm.Crypt) (string, error) {
		h.opened = append(h.opened, c)
		return h.inside, nil
	}
	return h
}

func contentOf(t *testing.T, file string) []byte {
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return data
}

func TestGeneratedKey(t *testing.T) {
	const uuid = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	const storage = `disks: [{device: DISK, partitions: [{label: vault, size_mib: 24}]}], ` +
		`luks: [{name: data, device: /dev/disk/by-partlabel/vault, label: outer, uuid: ` + uuid + `, discard: true}], ` +
		`filesystems: [{device: /dev/disk/by-id/dm-name-data, format: swap, label: inner}]`
	device := loopDisk(t, 32)
	h, partition := newCryptHost(t, device), device+"p1"
	working := h.OpenCrypt
	h.OpenCrypt = func(dm.Crypt) (string, error) { return "", errors.New("power cut") }
	refused(t, setUp(t, h.Host, device, storage), "power cut")
	first := contentOf(t, partition)

	h.OpenCrypt = working
	require.NoError(t, setUp(t, h.Host, device, storage))
	require.NoError(t, run("cryptsetup", "open", "--test-passphrase", "--key-file", h.keyFile("data"), partition))
	if !bytes.Equal(first, contentOf(t, partition)) {
		t.Error("the second boot has formatted the volume again")
	}
	if outer, inner := probe(t, partition), probe(t, h.inside); outer.Label != "outer" || outer.UUID != uuid || inner.Label != "inner" {
		t.Errorf("got %+v in %+v", inner, outer)
	}

	recorded := Encrypted{Name: "data", UUID: uuid, Device: "/dev/renamed"}
	present := recorded.Present()
	require.NoError(t, h.Unlock(recorded, present))
	later := h.opened[1]
	if later.Device != partition || !bytes.Equal(later.Key, h.opened[0].Key) || !slices.Contains(later.Options, "allow_discards") {
		t.Errorf("a later boot opens %s with %q, or with another key", later.Device, later.Options)
	}
	refused(t, h.Unlock(recorded, nil), "no device has")
	refused(t, h.Unlock(recorded, []string{partition, device}), "the same UUID")
	require.NoError(t, os.WriteFile(h.keyFile("data"), []byte("wrong"), 0o600))
	refused(t, h.Unlock(recorded, present), "opens none")
	require.NoError(t, os.Remove(h.keyFile("data"))) // as a reset does
	refused(t, h.Unlock(recorded, present), "cannot read the key")
	refused(t, setUp(t, h.Host, device, storage), "has no key for it")
	if !bytes.Equal(first, contentOf(t, partition)) {
		t.Error("a wrong or missing key has changed the volume")
	}
}

func TestReuseOfVolumes(t *testing.T) {
	device := loopDisk(t, 24)
	h := newCryptHost(t, "")
	volume := func(settings string) error {
		return setUp(t, h.Host, device, "luks: [{name: data, device: DISK, "+settings+"}]")
	}
	require.NoError(t, setUp(t, h.Host, device, "filesystems: [{device: DISK, format: swap}]"))
	refused(t, volume("label: a"), "holds swap; set wipe_volume")

	keyFile := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(keyFile, []byte("s3cret"), 0o600))
	require.NoError(t, run("cryptsetup", "luksFormat", "-q", "--label=theirs", "--pbkdf=argon2id", "--pbkdf-memory=2048", "--pbkdf-force-iterations=4", device, keyFile))
	theirs := contentOf(t, device)
	const key = "key_file: {inline: s3cret}"
	for settings, want := range map[string]string{
		"label: theirs":                                      "has no key for it",
		"key_file: {inline: s3cret2}":                        "opens none",
		key + ", label: ours":                                `label "theirs"`,
		key + ", discard: true":                              "'discard: false'",
		key + ", uuid: 6f3a9c1e-2b4d-4e5f-8a70-000000000000": "make the config match",
	} {
		err := volume(settings)
		refused(t, err, want)
		if err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("the key is in %q", err)
		}
	}
	refused(t, setUp(t, h.Host, device, "luks: [{name: a, device: DISK, "+key+"}], filesystems: [{device: DISK, format: swap}]"), "listed twice")
	require.NoError(t, volume(key+", label: theirs"))
	if !bytes.Equal(theirs, contentOf(t, device)) || string(contentOf(t, h.keyFile("data"))) != "s3cret" {
		t.Error("the volume has changed, or its key is not stored")
	}

	require.NoError(t, os.WriteFile(device, make([]byte, 4096), 0)) // only the second header is left
	refused(t, volume("key_file: {inline: wrong}"), "opens none")
	refused(t, setUp(t, h.Host, device, "filesystems: [{device: DISK, format: swap}]"), "holds crypto_LUKS")
	require.NoError(t, volume(key))
	if found := probe(t, device); found.Label != "theirs" {
		t.Errorf("the first header is not repaired: %+v", found)
	}

	require.NoError(t, volume("key_file: {inline: new}, wipe_volume: true"))
	refused(t, volume(key), "opens none")
	require.NoError(t, run("cryptsetup", "open", "--test-passphrase", "--key-file", h.keyFile("data"), device))
}
