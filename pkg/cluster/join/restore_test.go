package join

import (
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/cluster/local"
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
