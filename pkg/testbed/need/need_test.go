package need

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMissingProgramSkipsOnlyWithShort(t *testing.T) {
	if os.Getenv("NEED_CHILD") != "" {
		Programs(t, "sh", "no-such-program")
		return
	}
	t.Setenv("NEED_CHILD", "1")
	output, err := exec.Command(os.Args[0], "-test.v", "-test.short", "-test.run", t.Name()).CombinedOutput()
	require.NoError(t, err)
	require.Contains(t, string(output), "--- SKIP")

	output, err = exec.Command(os.Args[0], "-test.run", t.Name()).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), "needs the program no-such-program")
}
