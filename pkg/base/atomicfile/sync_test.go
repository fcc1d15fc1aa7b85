package atomicfile

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestWriteSyncsTheFileBeforeTheRenameAndTheDirectoryAfterIt(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		fsynctest.Write(t, dir, "config=old")
		return func() error { return Write(dir+"/config", []byte("new"), 0o600) }
	},
		fsynctest.Step{Call: "fsync .config.*", Files: ".config.*=new config=old", Failed: "config=old"},
		fsynctest.Step{Call: "fsync .", Files: "config=new"},
	)
}

func TestSyncAllSyncsTheFileSystem(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		return func() error { return SyncAll(dir) }
	}, fsynctest.Step{Call: "syncfs .", Files: "none"})
}
