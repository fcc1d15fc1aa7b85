package encryption

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

func TestNetworkSecretsStayOutOfTheHeader(t *testing.T) {
	dir := fstest.MapFS{}
	for name, text := range map[string]string{
		"1.network":          "# root's password is hunter2\n[Match]\nName=keystone0\n",
		"1.network.d/a.conf": "[Network]\nAddress=10.0.0.2/24",
		"wg.netdev":          "[WireGuard]\n PrivateKey = hunter2\n",
		"wg.netdev.d/a.conf": "[WireGuardPeer]\nPresharedKey=\\\nhunter2\n",
		"modem.network":      "[MobileNetwork]\nPassword=hunter2\n",
		"dir.network/file":   "",
		"wg.secret":          "hunter2",
	} {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}
	want := map[string]string{"1.network": "[Match]\nName=keystone0\n", "1.network.d/a.conf": "[Network]\nAddress=10.0.0.2/24\n"}
	if got := PublicNetwork(dir); !maps.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// init's helper writes these files while the TPM would still unseal.
func TestHeaderCannotNameOtherFiles(t *testing.T) {
	root := t.TempDir()
	names := map[string]string{"a.network": "x", "/b": "x", "../c": "x", strings.Repeat("../", 8) + "d": "x", "e/../../f": "x", "": "x"}
	if err := writeAccess(filepath.Join(root, "access"), Access{Network: names}); err != nil {
		t.Fatal(err)
	}
	var files []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, strings.TrimPrefix(name, "access/lib/corebox/overlay/current/upper/"))
		}
		return err
	})
	if got := strings.Join(files, " "); err != nil || got != "ssh/authorized_keys.d/core systemd/network/a.network" {
		t.Errorf("wrote %s, %v", got, err)
	}
}

func TestResealKeepsTheProtection(t *testing.T) {
	strong := tpm.Policy{Arguments: []byte{0}, Key: []byte{1}}
	for _, weak := range []tpm.Policy{{Key: strong.Key}, {Arguments: strong.Arguments}} {
		if _, err := (ResealOptions{}).policies([]tpm.Policy{strong}, weak); err == nil {
			t.Errorf("resealed to %+v", weak)
		}
		if _, err := (ResealOptions{Force: true}).policies([]tpm.Policy{strong}, weak); err != nil {
			t.Error(err)
		}
		if _, err := (ResealOptions{}).policies([]tpm.Policy{weak}, strong); err != nil {
			t.Error(err)
		}
	}
	if _, err := (ResealOptions{PolicyKeys: [][]byte{[]byte("no key")}}).policies(nil, strong); err == nil {
		t.Error("accepted a policy key that is none")
	}
}

// Without these files, a locked node would have no address.
func TestNetworkFilesThatOnlySoundSecretAreKept(t *testing.T) {
	for _, text := range []string{"[IPv6AcceptRA]\nToken=::2\n", "[TokenBucketFilter]\nRate=1G\n", "[Bond]\nAdUserPortKey = 1\n"} {
		if hasSecret(text) {
			t.Errorf("%q is left out", text)
		}
	}
}
