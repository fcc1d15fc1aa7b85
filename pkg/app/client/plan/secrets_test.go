package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheErrorForAnUnreadableSecretNamesTheRemedy(t *testing.T) {
	s := service("web", "1", "secrets", `[{"source": "token"}, {"source": "key"}]`).Service
	s.Secrets, s.Files = map[string]string{"token": "shop-token"}, []project.File{{Path: "secrets/key", Data: []byte("k")}}
	require.Contains(t, WayToSecret(s, "up\ncat: can't open '/run/secrets/token': Permission denied\n"), "'nodectl secret set shop-token --keep-value --owner UID'")
	require.Contains(t, WayToSecret(s, "Error: EACCES: open /run/secrets/key."), "chmod a+r")
	require.Empty(t, WayToSecret(s, "read /run/secrets/token\nmkdir /data: permission denied\n"))
}
