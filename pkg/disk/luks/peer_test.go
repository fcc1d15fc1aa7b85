package luks

import (
	"bytes"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/dm"
)

const quickPBKDF2 = " --pbkdf pbkdf2 --pbkdf-force-iterations 1000"

// A peer runs Debian's cryptsetup in a directory with the files disk, key and other.
type peer struct {
	t   *testing.T
	dir string
}

func newPeer(t *testing.T, disk []byte) peer {
	p := peer{t, t.TempDir()}
	for name, data := range map[string][]byte{"disk": disk, "key": []byte(testKey), "other": []byte("other")} {
		require.NoError(t, os.WriteFile(filepath.Join(p.dir, name), data, 0o600))
	}
	return p
}

func (p peer) try(args string) (string, error) {
	program, err := exec.LookPath("cryptsetup")
	if err != nil {
		program = "/sbin/cryptsetup" // not on an ordinary user's PATH
	}
	cmd := exec.Command(program, strings.Fields("--batch-mode "+args)...)
	cmd.Dir = p.dir
	output, err := cmd.CombinedOutput()
	return string(output), err
}

func (p peer) run(args string) string {
	p.t.Helper()
	output, err := p.try(args)
	if err != nil {
		p.t.Fatalf("cryptsetup %s: %v\n%s", args, err, output)
	}
	return output
}

func (p peer) disk() []byte {
	data, err := os.ReadFile(filepath.Join(p.dir, "disk"))
	require.NoError(p.t, err)
	return data
}

// agree unlocks the disk, and compares the volume key with the one that cryptsetup finds.
func (p peer) agree(keyFile, key string) (*Header, dm.Crypt) {
	p.t.Helper()
	r := section(p.disk())
	h, err := Read(r)
	require.NoError(p.t, err)
	c, err := h.Unlock(r, []byte(key), 128<<20)
	require.NoError(p.t, err)
	_, dump, _ := strings.Cut(p.run("luksDump --dump-volume-key --key-file "+keyFile+" disk"), "MK dump:")
	if want := strings.Join(strings.Fields(dump), ""); hex.EncodeToString(c.Key) != want {
		p.t.Errorf("the volume key is %x, and for cryptsetup %s", c.Key, want)
	}
	return h, c
}

// A change to both the writer and the reader would pass the other fast tests, and lock every volume.
func TestCryptsetupFindsTheSameVolumeKey(t *testing.T) {
	made := formatted(t, quickOptions()).data
	p := newPeer(t, made)
	p.agree("key", testKey)
	if !bytes.Equal(p.disk(), made) {
		t.Error("cryptsetup has repaired the header")
	}
}
