package clitest

import (
	"bufio"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Streams fails for each command line that allocates more than some copies of its input, and half of another.
// A tool that makes a string of each line needs one copy. The input is in the files "text" and "same", and in
// standard input, which cannot seek. The file "zeros" is as long.
func Streams(t *testing.T, table cli.Table, copies uint64, lines ...string) {
	const size, lineSize = 8 << 20, 256
	text := strings.Repeat(strings.Repeat("word ", lineSize/5)+"\n", size/lineSize)
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"text": text, "same": text, "zeros": strings.Repeat("\x00", size)} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range lines {
		words := strings.Split(line, " ")
		applet, _ := table.Find(words[0])
		var complaints strings.Builder
		call := &cli.Call{Name: words[0], Args: words[1:], In: strings.NewReader(text), Out: bufio.NewWriter(io.Discard), Err: &complaints}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := applet.Main(call)
		runtime.ReadMemStats(&after)
		isSuccess := err == nil || err.Error() == cli.Exit(0).Error()
		if !isSuccess || complaints.Len() > 0 {
			t.Errorf("%q has failed: %v %s", line, err, &complaints)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > copies*size+size/2 {
			t.Errorf("%q has allocated %d KiB for an input of %d KiB", line, allocated>>10, size>>10)
		}
	}
}
