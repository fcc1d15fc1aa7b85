package payload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func TestDescribeRejectsMixedSlots(t *testing.T) {
	good, other := payloadtest.Slot(t, "1", noise(1, 9000)), payloadtest.Slot(t, "2", noise(2, 9000))
	for _, name := range []string{versionFile, rootHashFile, rootFile, verityFile, ukiFile} {
		own := read(t, good, name)
		for fault, data := range map[string][]byte{"foreign": read(t, other, name), "truncated": own[:len(own)-2], "empty": nil} {
			require.NoError(t, os.WriteFile(filepath.Join(good, name), data, 0o666))
			if _, err := Describe(good); err == nil || !strings.Contains(err.Error(), good) {
				t.Errorf("%s %s: got error %v", fault, name, err)
			}
		}
		require.NoError(t, os.WriteFile(filepath.Join(good, name), own, 0o666))
	}
}

func TestCreate(t *testing.T) {
	full, diff := smallUpdates(t)
	if diff.info.Size != int64(len(diff.data)) || diff.info.SHA256 != hexSum(diff.data) {
		t.Errorf("%+v does not describe the payload", diff.info)
	}
	if diff.info.Size > full.info.Size/10 {
		t.Errorf("the delta has %d bytes, the full payload %d", diff.info.Size, full.info.Size)
	}
	if _, again := smallUpdates(t); again.info != diff.info {
		t.Error("the same slots gave another payload")
	}
}

func TestExtract(t *testing.T) {
	full, diff := smallUpdates(t)
	dir, file := filepath.Join(t.TempDir(), "slot"), filepath.Join(t.TempDir(), "payload")
	extract := func(u update, holds Image) error {
		t.Helper()
		require.NoError(t, os.WriteFile(file, u.data, 0o666))
		err := Extract(t.Context(), file, u.info, u.want, dir)
		if got, err := Describe(dir); got != holds {
			t.Fatalf("the directory holds %+v (%v), want %+v", got, err, holds)
		}
		return err
	}
	require.NoError(t, extract(full, full.want))
	wantError(t, extract(diff, full.want), ErrCorrupt)
	full.data = full.data[:len(full.data)/2]
	wantError(t, extract(full, full.want), ErrCorrupt)

	require.NoError(t, os.Remove(filepath.Join(diff.from, loaderFile)))
	noLoader := newUpdate(t, "", diff.from, 1<<20)
	require.NoError(t, extract(noLoader, noLoader.want))
}
