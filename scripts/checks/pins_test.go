package checks

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOldPinsAreAWarning(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/scripts", 0o755))
	require.NoError(t, os.Mkdir(dir+"/rootfs", 0o755))
	require.NoError(t, os.WriteFile(dir+"/scripts/pins", []byte(read(t, "scripts/pins")), 0o644))
	for days, want := range map[int]string{0: "^$", 29: "^$", 45: "pinned 45 days ago.*'make pins'"} {
		require.NoError(t, os.WriteFile(dir+"/rootfs/pinned", []byte(time.Now().UTC().AddDate(0, 0, -days).Format(time.DateOnly)), 0o644))
		output, err := exec.Command("sh", dir+"/scripts/pins", "check").CombinedOutput()
		require.NoError(t, err, "%s", output)
		require.Regexp(t, want, string(output))
	}
	for _, target := range []string{"image", "disk", "install-image", "release"} {
		require.Regexp(t, `(?m)^`+target+`:[^#\n]* check-pins\b`, read(t, "Makefile"))
	}
}
