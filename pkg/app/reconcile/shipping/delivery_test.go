package shipping

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// ship delivers a directory whose files are given as NAME=CONTENT.
func ship(l projectdir.Local, files ...string) error {
	s := spec.Service{Service: &project.Service{Files: []project.File{{Path: "conf", Mode: fs.ModeDir | 0o755}}}}
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		s.Files = append(s.Files, project.File{Path: "conf/" + name, Mode: 0o644, Data: []byte(content)})
	}
	return Deliver(factsOf(l, s), s, nil)
}

func factsOf(l projectdir.Local, services ...spec.Service) *state.Facts {
	return &state.Facts{Local: l, Request: spec.Request{Services: services}}
}

func TestWhatAServiceWroteOutlastsRevisions(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	dir := l.Path(project.FilesDir, "conf")
	has := func(want string) {
		t.Helper()
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		var contents []string
		for _, entry := range entries {
			text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
			require.NoError(t, err)
			contents = append(contents, entry.Name()[:1]+"="+string(text))
		}
		if got := strings.Join(contents, " "); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	require.NoError(t, ship(l, "a=", "b=1", "c=1"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a"), []byte("certificates"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "d"), []byte("rows"), 0o600))
	require.NoError(t, ship(l, "a=", "b=2"))
	has("a=certificates b=2 d=rows")
	require.NoError(t, ship(l, "a=new", "b=2"))
	has("a=new a=certificates b=2 d=rows")
	require.NoError(t, Sweep(factsOf(l), nil))
	has("a=certificates d=rows")
}

func TestAServiceThatComesBackFindsItsFiles(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	db, log := l.Path(project.FilesDir, "conf/db"), l.Path(project.FilesDir, "conf/db-wal")
	has := func(after, want string) {
		t.Helper()
		if text, err := os.ReadFile(db); string(text) != want {
			t.Errorf("after %s: got %q, %v", after, text, err)
		}
	}
	require.NoError(t, ship(l, "db=seed", "db-wal=stale"))
	require.NoError(t, os.WriteFile(db, []byte("rows"), 0o600))
	require.NoError(t, os.Remove(log))
	require.NoError(t, ship(l, "db=seed", "db-wal=stale"))
	if _, err := os.Stat(log); err == nil {
		t.Error("a file that the service has deleted is back")
	}

	require.NoError(t, ship(l, "db=other"))
	require.NoError(t, os.WriteFile(db, []byte("of the bad revision"), 0o600))
	require.NoError(t, ship(l, "db=seed"))
	has("a revert", "rows")

	require.NoError(t, Sweep(factsOf(l), nil))
	require.NoError(t, ship(l, "db=seed"))
	has("a relabelling", "rows")

	require.NoError(t, os.RemoveAll(filepath.Dir(db)))
	require.NoError(t, ship(l, "db=seed"))
	has("an operator has deleted the directory", "seed")
}

func TestARevertRepairsADeliveryThatWasCutShort(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, ship(l, "changed=good", "removed=good"))
	require.NoError(t, os.WriteFile(l.Path(project.FilesDir, "conf/obstacle"), nil, 0o600))
	if ship(l, "changed=bad", "obstacle/file=") == nil {
		t.Fatal("the delivery has succeeded")
	}
	require.NoError(t, ship(l, "changed=good", "removed=good"))
	for _, name := range []string{"changed", "removed"} {
		if text, err := os.ReadFile(l.Path(project.FilesDir, "conf", name)); string(text) != "good" {
			t.Errorf("%s: got %q, %v", name, text, err)
		}
	}
}

func TestADirectoryStaysWhileItIsMounted(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, ship(l))
	// The next revision is from a checkout, which has no empty directories.
	s := spec.Service{Service: &project.Service{Definition: project.Definition{"volumes": []byte(`[{"source": "./files/conf"}]`)}}}
	require.NoError(t, Sweep(factsOf(l, s), nil))
	_, err := os.Stat(l.Path(project.FilesDir, "conf"))
	require.NoError(t, err)
}

func TestAContainersLinkLeadsNoFileOutOfTheProject(t *testing.T) {
	l, outside := projectdir.Local{Root: t.TempDir(), Group: "shop"}, t.TempDir()
	require.NoError(t, ship(l))
	require.NoError(t, os.Symlink(outside, l.Path(project.FilesDir, "conf/sub")))
	err := ship(l, "sub/file=x")
	if entries, _ := os.ReadDir(outside); err == nil || len(entries) > 0 {
		t.Errorf("got %v, and %d files outside", err, len(entries))
	}
}

func TestOnlyAFileThatIsAsItWasDeliveredIsRemoved(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer func() { require.NoError(t, root.Close()) }()
	receipt := func(data []byte) string { return fingerprint(project.File{Mode: fs.ModePerm, Data: data}) }
	largest, tooLarge := make([]byte, project.MaxFileBytes), make([]byte, project.MaxFileBytes+1)
	require.NoError(t, root.WriteFile("largest", largest, 0o600))
	require.NoError(t, root.WriteFile("too large", tooLarge, 0o600))
	require.NoError(t, root.Symlink("target", "link"))
	require.NoError(t, unix.Mkfifo(filepath.Join(root.Name(), "fifo"), 0o600))
	require.True(t, isAsWritten(roots{own: root}, ".", receipt(nil)))
	require.False(t, isAsWritten(roots{own: root}, "missing", receipt(nil)))
	require.False(t, removeUnchanged(roots{own: root}, "largest", receipt(largest)))
	require.True(t, removeUnchanged(roots{own: root}, "too large", receipt(tooLarge)))
	require.True(t, removeUnchanged(roots{own: root}, "link", receipt([]byte("another target"))))
	require.False(t, removeUnchanged(roots{own: root}, "link", receipt([]byte("target"))))
	require.True(t, removeUnchanged(roots{own: root}, "fifo", receipt(nil)))
}

func TestReceiptsAreStoredOnlyWhenTheirFilesAreOnTheDisk(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		l := projectdir.Local{Root: dir, Group: "shop"}
		require.NoError(t, os.MkdirAll(l.Path(project.FilesDir), 0o700))
		fsynctest.Write(t, l.Path(), intentFile)
		return func() error { return (&ledger{local: l}).store(nil) }
	},
		fsynctest.Step{Call: "syncfs */files", Files: "*/" + intentFile},
		fsynctest.Step{Call: "fsync */." + receiptFile + ".*", Files: "*/." + receiptFile + ".* */" + intentFile, Failed: "*/" + intentFile},
		fsynctest.Step{Call: "fsync */shop", Files: "*/" + receiptFile + "* */" + intentFile},
	)
}

func TestAnUpdateThatHasEndedLeavesNoIntents(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	fsynctest.Write(t, l.Path(), intentFile+" "+project.FilesDir+"/file")
	require.NoError(t, (&ledger{local: l}).store(nil))
	require.NoFileExists(t, l.Path(intentFile))
}

func TestADirectoryThatIsOnlyReadFollowsItsMode(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	for _, mode := range []fs.FileMode{0o755, 0o700, 0o755} {
		s := spec.Service{Service: &project.Service{Files: []project.File{{Path: "conf", Mode: fs.ModeDir | mode}}}}
		require.NoError(t, Deliver(factsOf(l, s), s, nil))
		info, err := os.Stat(l.Path(project.FilesDir, "conf"))
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm())
	}
}
