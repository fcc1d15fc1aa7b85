package early

import (
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

type endless struct{}

func (endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'a' + byte(i%26)
	}
	return len(p), nil
}

// The filters whose originals need no whole line print before it ends, and keep none of it.
func TestEndlessLine(t *testing.T) {
	need.Long(t)
	const input, limit = 96 << 20, 64 << 10 // bytes, KiB
	for _, line := range []string{
		"base64", "base64 -w0", "base64 -d", "cat", "cat -A", "cat -n", "cut -b2-", "cut -f1", "cut -dz -f2-", "dd bs=64k", "fold -w8", "fold -s",
		"head -n1", "head -c-1", "hexdump -v", "od -v", "paste -", "paste -s", "tail -n+1", "tail -c+2", "tee", "tr a b", "tr -ds a b", "xxd",
		"cut -b1 (silent)", "md5sum (silent)", "tail -c1 (silent)", "wc (silent)", "wc -L (silent)",
	} {
		line, isSilent := strings.CutSuffix(line, " (silent)")
		words := strings.Fields(line)
		cmd := exec.Command(words[0], words[1:]...)
		source := &io.LimitedReader{R: endless{}, N: input}
		cmd.Stdin = source
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		_, _ = io.CopyN(io.Discard, out, 1<<20) // as head would
		_ = out.Close()
		_ = cmd.Wait() // the closed pipe ends it
		used := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss
		if used > limit || (source.N == 0) != isSilent {
			t.Errorf("%s: read %d MiB, with %d MiB of memory", line, (input-source.N)>>20, used>>10)
		}
	}
}
