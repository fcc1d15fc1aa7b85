package source

import (
	"bytes"
	"crypto/ed25519"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

func numberedKey(t *testing.T, n byte) string {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize)).Public())
	require.NoError(t, err)
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

func TestARescueBootTakesOnlyTheHostersNewKeys(t *testing.T) {
	installed, inMetadata, inUserData, added := numberedKey(t, 1), numberedKey(t, 2), numberedKey(t, 3), numberedKey(t, 4)
	userData := func(keys ...string) []byte {
		return []byte("#cloud-config\nssh_authorized_keys: [" + strings.Join(keys, ", ") + "]")
	}
	root := files("proc/cmdline", "ignition.platform.id=hetzner")
	cloud := files("hetzner/v1/metadata", "public-keys: ["+inMetadata+"]", "hetzner/v1/userdata", string(userData(inUserData)))
	seed := files(SeedDir+"/meta-data", "public-keys: ["+installed+"]", SeedDir+"/files", `[{"path": "/etc/a"}]`)
	var drive Data
	h := host(t, root, http.FileServerFS(cloud).ServeHTTP)
	h.Drives = func() (Data, error) {
		data, err := noCloud(installedLabel, SeedDir).read(seed)
		data.hiddenDrive = func() (Data, error) { return drive, nil }
		return data, err
	}
	admits := func(want ...string) {
		t.Helper()
		keys, err := h.AdminKeys(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, want, keys)
	}

	keys, err := h.AdminKeys(t.Context())
	require.ErrorContains(t, err, "has not recorded")
	require.Equal(t, []string{installed}, keys)

	require.NoError(t, h.RecordHosterKeys(t.Context(), func(name string, data []byte) { seed[SeedDir+"/"+name] = &fstest.MapFile{Data: data} }))
	admits(installed) // STATE is unreadable

	root["run/corebox/state-lost"], root["etc/ssh/authorized_keys.d/core"] = new(fstest.MapFile), new(fstest.MapFile)
	admits()
	cloud["hetzner/v1/userdata"].Data = userData(inUserData+" renamed", installed, added)
	admits(added)
	cloud["hetzner/v1/userdata"].Data = nil
	drive = Data{Name: "cidata/user-data", Config: userData(inMetadata, added)}
	admits(added)

	data, err := h.Find(t.Context())
	require.NoError(t, err)
	require.Empty(t, data.Keys, "a boot without STATE takes none of these")
}
