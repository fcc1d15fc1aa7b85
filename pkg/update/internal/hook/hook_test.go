package hook

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const script = "#!/bin/sh\n"

func write(t *testing.T, file, text string, mode os.FileMode) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestList(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"usr/lib/corebox/pre-reboot.d/20-image": script, "usr/lib/corebox/pre-reboot.d/30-replaced": script, "usr/lib/corebox/pre-reboot.d/40-off": script,
		"etc/corebox/pre-reboot.d/10 it's $own": script, "etc/corebox/pre-reboot.d/30-replaced": "\x7fELF", "etc/corebox/pre-reboot.d/40-off": "",
		"etc/corebox/pre-reboot.d/.swap": "x", "etc/corebox/pre-reboot.d/50~": "x", "etc/corebox/post-reboot.d/other": script,
	} {
		write(t, filepath.Join(root, name), text, 0o755)
	}
	paths, err := List(root, PreReboot)
	got := strings.ReplaceAll(strings.Join(paths, ","), root, "")
	want := "/etc/corebox/pre-reboot.d/10 it's $own,/usr/lib/corebox/pre-reboot.d/20-image,/etc/corebox/pre-reboot.d/30-replaced"
	if err != nil || got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestHookThatCannotStartIsAnError(t *testing.T) {
	for _, test := range []struct {
		name, text string
		mode       os.FileMode
		want       string
	}{
		{"a", script, 0o644, "not executable"},
		{"a", "true\n", 0o755, "#!/bin/sh"},
		{"a", "\ufeff" + script, 0o755, "byte order mark"},
		{"a", "#!/bin/sh\r\ntrue\r\n", 0o755, "carriage returns"},
		{"a/b", script, 0o755, "directory"},
	} {
		root := t.TempDir()
		write(t, filepath.Join(root, "etc/corebox/pre-reboot.d", test.name), test.text, test.mode)
		_, err := List(root, PreReboot)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%q: %v, want %q", test.text, err, test.want)
		}
	}
}

func TestRun(t *testing.T) {
	for body, want := range map[string]string{
		"test $A = 'b'": "",
		"sleep 1000 &":  "",
		"echo first; echo a backup runs >&2; false": "a backup runs",
		"seq 100000; echo last; exit 3":             "last",
		"exit 3":                                    "exit status 3",
	} {
		dir := t.TempDir()
		output, err := Runner{Log: dir + "/log"}.Run(t.Context(), write(t, dir+"/hook", script+body, 0o755), []string{"A=b"})
		failure, _ := errors.AsType[Failure](err)
		if failure.Reason != want || (err == nil) != (want == "") || len(output) > maxOutput {
			t.Errorf("%s: %v with %d bytes of output, want %q", body, err, len(output), want)
		}
	}
}

func TestRunEndsWithItsContext(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := Runner{Log: dir + "/log"}.Run(ctx, write(t, dir+"/hook", script+"sleep 100000", 0o755), nil)
	if !strings.Contains(fmt.Sprint(err), "deadline") {
		t.Error(err)
	}
}
