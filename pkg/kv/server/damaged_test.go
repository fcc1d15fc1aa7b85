package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDamaged breaks a member's files: each time, it says what to do.
func TestDamaged(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	put(t, s, "key", "value")
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	garbage := []byte(strings.Repeat("garbage", 10_000))
	for name, damage := range map[string]func(dir string) error{
		"short store": func(dir string) error { return os.Truncate(filepath.Join(dir, "db"), 10_000) },
		"wrong store": func(dir string) error { return os.WriteFile(filepath.Join(dir, "db"), garbage, 0o600) },
		"no log":      func(dir string) error { return os.RemoveAll(filepath.Join(dir, "log")) },
		"no identity": func(dir string) error { return os.WriteFile(identityFile(dir), garbage, 0o600) },
		"short log":   func(dir string) error { return each(dir, func(path string) error { return os.Truncate(path, 100) }) },
		"another file": func(dir string) error {
			return each(dir, func(path string) error { return os.WriteFile(path, garbage, 0o600) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			broken := filepath.Join(t.TempDir(), "data")
			require.NoError(t, os.CopyFS(broken, os.DirFS(dir)))
			for _, redundant := range []string{"db.manifest", "log/end"} { // with those, it may go on
				require.NoError(t, os.RemoveAll(filepath.Join(broken, redundant)))
			}
			require.NoError(t, damage(broken))
			before := files(t, broken)
			_, err := Start(Config{Dir: broken, Log: s.config.Log})
			if want := "move " + broken + " away"; err == nil || !strings.Contains(err.Error(), want) && !strings.Contains(err.Error(), "move it away") {
				t.Errorf("%v; want %q", err, want)
			}
			if after := files(t, broken); after != before {
				t.Errorf("the files were %s, and are %s", before, after)
			}
		})
	}
}

// each does something to all segments of the log.
func each(dir string, do func(path string) error) error {
	segments, err := filepath.Glob(filepath.Join(dir, "log", "log-*"))
	for _, path := range segments {
		err = errors.Join(err, do(path))
	}
	return err
}

func files(t *testing.T, dir string) string {
	all, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, " ")
}
