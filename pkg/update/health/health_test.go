package health

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, files map[string]string) []string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return []string{filepath.Join(root, "usr"), filepath.Join(root, "etc"), filepath.Join(root, "missing")}
}

func TestLoad(t *testing.T) {
	checks, err := Load(write(t, map[string]string{
		"usr/20-b": "# first\n# second\ntrue\n\n  false  \n",
		"usr/10-a": "true",
		"usr/30-c": "false",
		"etc/10-a": "test 1 = 1",
		"etc/30-c": "",
	}))
	if err != nil {
		t.Fatal(err)
	}
	if len(checks) != 2 || checks[0].Commands[0] != "test 1 = 1" || checks[1].Reason != "first second" || len(checks[1].Commands) != 2 {
		t.Errorf("checks: %+v", checks)
	}
}

func TestRun(t *testing.T) {
	checks := []Check{{Name: "good", Commands: []string{"true"}}, {Name: "bad", Reason: "no luck", Commands: []string{"true", "echo oh; exit 3"}}}
	failures := Run(t.Context(), checks)
	if len(failures) != 1 {
		t.Fatalf("failures: %v", failures)
	}
	if text := failures[0].Error(); text != "health check bad: `echo oh; exit 3`: exit status 3: oh (no luck)" {
		t.Error(text)
	}
}

func TestWaitUntilWell(t *testing.T) {
	count := filepath.Join(t.TempDir(), "count")
	check := Check{Name: "third time", Commands: []string{"echo x >> " + count + "; test $(wc -l < " + count + ") -ge 3"}}
	if failures := Wait(t.Context(), []Check{check}, time.Millisecond); failures != nil {
		t.Error(failures)
	}
	if text, _ := os.ReadFile(count); strings.Count(string(text), "x") != 3 {
		t.Errorf("ran %d times, want 3", strings.Count(string(text), "x"))
	}
}

func TestWaitEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if failures := Wait(ctx, []Check{{Name: "never", Commands: []string{"false"}}}, time.Hour); len(failures) != 1 {
		t.Error(failures)
	}
}
