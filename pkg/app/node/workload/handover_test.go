package workload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

func TestAUnitThatAHandoverStopsHasNotFailed(t *testing.T) {
	n := Node{Root: local.Root(t.TempDir())}
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.Root.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(n.Root.Path(name), []byte(text), 0o700))
	}
	const own, generated = "/etc/own.conf", "/run/systemd/generator/a.service.d/" + lockfile.DropIn
	write("/bin/systemctl", "#!/bin/sh\nprintf 'Id=a.service\\nActiveState=failed\\nDropInPaths="+own+" "+generated+"\\n'\ntest $1 != restart\n")
	t.Setenv("PATH", n.Root.Path("/bin"))
	write(own, "[Unit]\nConditionPathExists=/missing\n")
	write("/etc/systemd/system/a.service", "[Unit]\n")
	write(groupsFile, `{"web": {"record": {"written": {"/etc/systemd/system/a.service": ""}}}}`)
	expect := func(hasFailed bool, why string) {
		dead, err := NewWatch(n).DeadUnits(t.Context(), time.Now())
		require.NoError(t, err)
		require.Equal(t, hasFailed, len(dead) == 1 && dead[0].Name == "a.service", why)
		var restarted Proof
		restarted.Units = []string{"a.service"}
		_, err = n.look(t.Context(), restarted)
		require.Equal(t, hasFailed, err != nil, why)
		require.Equal(t, hasFailed, n.restart(t.Context(), restarted.Set) != nil, why)
		restarted.Services = []string{"withdrawn"}
		require.Equal(t, hasFailed, n.Await(t.Context(), restarted) != nil, why)
	}

	expect(true, "its lock is not known")
	write(generated, lockfile.Lock{Name: "app"}.DropInText("a.service"))
	expect(false, "the node has given the lock up")
	write(lockfile.HeldFile("app"), "")
	expect(true, "the node holds the lock")
}
