package gate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "it's a root")
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	return dir
}

// A check that could pass only in the baseline would reject every release.
func TestChecksHaveOneSandbox(t *testing.T) {
	var sandboxes []string
	for _, unit := range []string{"updated", "corebox-health", "corebox-shutdown"} {
		text, err := os.ReadFile("../../../rootfs/usr/lib/systemd/system/" + unit + ".service")
		require.NoError(t, err)
		lines := regexp.MustCompile(`(?m)^(Capab|Pr[oi]|Restrict|SystemCall|ReadWrite|Device).*`).FindAllString(string(text), -1)
		sandboxes = append(sandboxes, strings.Join(lines, "\n"))
	}
	if len(slices.Compact(sandboxes)) != 1 {
		t.Errorf("%q", sandboxes)
	}
}

func TestValidateUsesEachVersionsPrograms(t *testing.T) {
	version := func(script string) string {
		return tree(t, map[string]string{validators + "/a.conf": "parser", "usr/bin/parser": "#!/bin/sh\n" + script})
	}
	lenient, strict := version("true"), version("echo unknown key; exit 1")
	var journal string
	err := validate(t.Context(), lenient, strict, func(format string, args ...any) { journal += fmt.Sprintf(format, args...) })
	require.EqualError(t, err, "a.conf: exit status 1; 'journalctl -u updated' on the node has its output")
	require.Contains(t, journal, "unknown key")
	require.NoError(t, validate(t.Context(), strict, lenient, t.Logf))
	require.NoError(t, validate(t.Context(), strict, strict, t.Logf))
	require.NoError(t, validate(t.Context(), strict, t.TempDir(), t.Logf))
	require.NoError(t, validate(t.Context(), lenient, lenient, t.Logf))
	if validate(t.Context(), tree(t, map[string]string{validators + "/b.conf": "exit 1"}), strict, t.Logf) == nil {
		t.Error("the failure of another validator is an excuse")
	}
}

func TestCheckStoreSettings(t *testing.T) {
	dir := tree(t, map[string]string{"good": "# KVD_HEARTBEAT_INTERVAL=x\nKVD_HEARTBEAT_INTERVAL=\"50\"\n", "bad": "KVD_HEARTBEAT_INTERVAL=soon\n"})
	require.NoError(t, CheckStoreSettings(dir+"/good"))
	require.NoError(t, CheckStoreSettings(dir+"/absent"))
	if CheckStoreSettings(dir) == nil {
		t.Error("an unreadable file was accepted")
	}
	if CheckStoreSettings(dir+"/bad") == nil {
		t.Error("a bad value was accepted")
	}
}
