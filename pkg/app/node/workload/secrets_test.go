package workload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestAUnitThatWaitsForASecretIsAProblem(t *testing.T) {
	n := Node{Root: local.Root(t.TempDir())}
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.Root.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(n.Root.Path(name), []byte(text), 0o700))
	}
	t.Setenv("PATH", n.Root.Path("/bin"))
	write("/bin/systemctl", "#!/bin/sh\necho 'Id=db.service\nActiveState=inactive\nJob=7\nRequires=sysinit.target corebox-secret@pw.service'\n")
	write("/run/systemd/generator/db.service", "[Service]"+follows+"db\n")
	w, began := NewWatch(n), time.Now()
	causesAfter := func(wait time.Duration) (causes []string) {
		dead, err := w.DeadUnits(t.Context(), began.Add(wait))
		require.NoError(t, err)
		for _, f := range dead {
			causes = append(causes, f.Cause)
		}
		return causes
	}
	require.Empty(t, causesAfter(0), "after a boot, the secret is on its way")
	require.Equal(t, []string{"waits for the secret pw, which the node does not have"}, causesAfter(secretDelay))
	write(local.SecretsDir+"/pw", "value")
	require.Empty(t, causesAfter(2*secretDelay))
}
