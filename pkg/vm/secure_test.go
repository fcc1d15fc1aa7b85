package vm

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestSecureNodeKeepsTheUsersConfig(t *testing.T) {
	n := &Node{record: record{Secure: true}}
	for _, text := range []string{
		"",
		"#cloud-config\nwrite_files: [{path: /etc/note, content: hello}]\n",
		"variant: fcos\nversion: 1.5.0\nboot_device: {luks: {tpm2: true}}\nstorage: {files: [{path: /etc/note, contents: {inline: hello}}]}\n",
	} {
		var report document.Report
		c := config.Load("config", n.nodeConfig([]byte(text)), config.Options{}, &report)
		hasNote := string(c.Contents["/etc/note"]) == "hello"
		if report.Failed() || c.Encryption == nil || hasNote != (text != "") {
			t.Errorf("%q: encryption %v, files %q\n%s", text, c.Encryption, c.Contents, &report)
		}
	}
}

func TestOnlyAnUnsignedImageGetsNewKeys(t *testing.T) {
	slot := t.TempDir()
	require.NoError(t, disktest.MakeSlot(slot, "1"))
	n := (&Set{Dir: t.TempDir(), Progress: io.Discard}).node(1)
	require.NoError(t, os.Mkdir(n.path(""), 0o700))
	require.NoError(t, disktest.MakeImage(n.path(diskFile), slot))
	require.NoError(t, n.makeSecure())
	keys, err := n.set.bootKeys()
	require.NoError(t, err)
	loader, err := n.readESP(func(files *fat.FS) ([]byte, error) { return files.ReadFile("EFI/BOOT/BOOTX64.EFI", 1<<20) })
	require.NoError(t, err)
	if signer := secureboot.Signer(io.NewSectionReader(bytes.NewReader(loader), 0, int64(len(loader)))); signer != keys.Name() {
		t.Errorf("the loader is signed by %q", signer)
	}

	require.NoError(t, os.RemoveAll(n.set.path(bootKeysDir)))
	require.NoError(t, os.Remove(n.path(tpmDir)))
	require.NoError(t, n.makeSecure())
	if made, _ := filepath.Glob(n.set.path(bootKeysDir)); len(made) > 0 {
		t.Error("a signed image was signed again")
	}
	if err := admitSecure(Settings{}, []*Node{n}); err == nil || !strings.Contains(err.Error(), "cannot change --secure") {
		t.Errorf("dropping --secure: %v", err)
	}
}
