package bootdisk_test

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

func TestVerify(t *testing.T) {
	image := newImage(t, "1")
	disk := openImage(t, image, "1")
	if size, err := disk.Verify(); size != int64(len(release(t, "1").Root)) || err != nil {
		t.Fatalf("%d bytes, %v", size, err)
	}
	f, err := os.OpenFile(image, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("rot"), gpt.Align+layout.ESPSize+9000)
	require.NoError(t, errors.Join(err, f.Close()))
	if _, err := disk.Verify(); !errors.Is(err, verity.ErrCorrupt) {
		t.Errorf("a damaged root: %v", err)
	}
}
