package join

import (
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestAFailedRestoreKeepsAnInterruptedOne(t *testing.T) {
	h := Host{Root: local.Root(t.TempDir()), Log: logrus.NewEntry(logrus.New())}
	files := map[string]string{takeoverFile: "{}", restoredDir + "/db": "the first attempt", "/backup.db": "truncated"}
	for path, content := range files {
		if err := h.write(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := h.restore(t.Context(), local.State{}, Backup{Location: h.Root.Path("/backup.db")}, Options{SetAside: true})
	if err == nil {
		t.Fatal("a truncated snapshot was restored")
	}
	for path, want := range files {
		if got := h.read(path); got != want {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
}

func TestEachStepOfASwapIsSynced(t *testing.T) {
	const stopped = "*/no-kvd "
	fsynctest.Check(t, func(dir string) func() error {
		fsynctest.Write(t, dir, local.NoStoreFile+" "+dataDir+"/db=old "+restoredDir+"/db=restored")
		return func() error { return Host{Root: local.Root(dir), Log: storetest.Quiet()}.swapStore(t.Context()) }
	},
		fsynctest.Step{Call: "fsync var/lib", Files: stopped + "*/kvd.before-restore-*/db=old */kvd.restored/db=restored"},
		fsynctest.Step{Call: "fsync var/lib", Files: stopped + "*/kvd/db=restored */kvd.before-restore-*/db=old"},
	)
}
