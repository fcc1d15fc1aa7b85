package gate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/extension"
)

func TestUpdateMustKeepItsExtensions(t *testing.T) {
	h := newHost(t)
	entry := `"size": 1, "sha256": "` + strings.Repeat("0", 64) + `"}`
	h.write(extension.CatalogFile, `{"extensions": [{"name": "iscsi", `+entry+`, {"name": "zfs", `+entry+`]}`)
	h.write(extension.ConfigDir+"/a.conf", "iscsi zfs misspelt")
	h.write("usr/lib/extension-release.d/extension-release.corebox-zfs", "")
	h.write("run/extensions/corebox-zfs.raw", "")
	h.reboot(h.capture())
	wantOutcome(t, h, kept)
	require.NoError(t, os.RemoveAll(filepath.Join(h.root, "run/extensions")))
	wantOutcome(t, h, "rejected: extension zfs: not merged")
	h.write(extension.ConfigDir+"/a.conf", "iscsi")
	wantOutcome(t, h, kept)
}
