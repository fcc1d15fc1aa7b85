package progress

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABuildTakesOneLineUnlessItFails(t *testing.T) {
	const step, output = "#6 [web 2/2] RUN make\n", "#6 0.1 cc \x1b[1mmain.c\n"
	build := func(isTerminal bool, end string) string {
		var screen strings.Builder
		var line *Line
		if isTerminal {
			now := time.Now()
			line = &Line{out: &screen, now: func() time.Time { now = now.Add(time.Second); return now }}
		}
		log := line.BuildLog(&screen)
		for _, text := range []string{"warning: first\n#5 transferring con", "text: 2.09MB 5.0s\n\n", step + output, end} {
			n, err := io.WriteString(log, text)
			require.NoError(t, err)
			require.Len(t, text, n)
		}
		return screen.String()
	}
	const done, failed = "#6 DONE 0.2s\n\nno newline", "#6 ERROR: exit code 2\n\n#7 CANCELED\n"
	require.Equal(t, "warning: first\nbuilding the images\nno newline", build(false, done))
	require.Equal(t, "warning: first\nbuilding the images\n"+step+output+failed, build(false, failed))
	drawings := []string{"warning: first\n", "sending the build context: 2.0M", "building: [web 2/2] RUN make", "building: 0.1 cc  [1mmain.c", "no newline"}
	require.Equal(t, strings.Join(drawings, erase), build(true, done))
	require.True(t, strings.HasSuffix(build(true, failed), erase+step+output+failed))
}

func FuzzBuildLog(f *testing.F) {
	f.Add("#5 transferring context: 2.09MB 5.0s\n#")
	f.Fuzz(func(t *testing.T, text string) {
		_, err := io.WriteString((&Line{out: io.Discard, now: time.Now}).BuildLog(io.Discard), text)
		require.NoError(t, err)
	})
}
