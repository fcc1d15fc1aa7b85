package progress

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALargeBuildContextTakesOneLine(t *testing.T) {
	const before, after = "#5 [internal] load build context\n", "#5 transferring context: 3.00MB 7.1s done\n#6 0.1 transferring context: 1MB 2s\nno newline"
	for isTerminal, between := range map[bool]string{false: "", true: erase + "sending the build context: 2.0M" + erase} {
		var screen strings.Builder
		var line *Line
		if isTerminal {
			line = &Line{out: &screen, now: time.Now}
		}
		log := line.BuildLog(&screen)
		for _, text := range []string{before + "#5 transferring con", "text: 2.09MB 5.0s\n", after} {
			n, err := io.WriteString(log, text)
			require.NoError(t, err)
			require.Len(t, text, n)
		}
		require.Equal(t, before+between+after, screen.String())
	}
}

func FuzzBuildLog(f *testing.F) {
	f.Add("#5 transferring context: 2.09MB 5.0s\n#")
	f.Fuzz(func(t *testing.T, text string) {
		_, err := io.WriteString((&Line{out: io.Discard, now: time.Now}).BuildLog(io.Discard), text)
		require.NoError(t, err)
	})
}
