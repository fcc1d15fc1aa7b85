package agent

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/escrow"
)

func TestOnlyGeneratedKeysOfVolumesAreDeposited(t *testing.T) {
	root := t.TempDir()
	var deposited []escrow.VolumeKey
	deposit := func(k escrow.VolumeKey) error {
		deposited = append(deposited, k)
		return nil
	}
	require.NoError(t, depositGeneratedKeys(root, deposit), "a node without volumes")

	applied, err := json.Marshal(map[string]string{"storage": `{"luks": [{"name": "lost"}, {"name": "data"}, {"name": "own", "keyFile": {"source": "data:,a"}}]}`})
	require.NoError(t, err)
	dir := root + "/var/lib/corebox/config/"
	require.NoError(t, os.MkdirAll(dir+"luks", 0o700))
	for name, text := range map[string]string{
		"applied.json": string(applied),
		"luks.json":    `[{"name": "lost", "uuid": "1"}, {"name": "data", "uuid": "2"}, {"name": "own", "uuid": "3"}]`,
		"luks/data":    "generated",
		"luks/own":     "a",
	} {
		require.NoError(t, os.WriteFile(dir+name, []byte(text), 0o600))
	}
	require.ErrorContains(t, depositGeneratedKeys(root, deposit), "luks/lost")
	require.Equal(t, []escrow.VolumeKey{{Volume: "data", UUID: "2", Key: "generated"}}, deposited)
}
