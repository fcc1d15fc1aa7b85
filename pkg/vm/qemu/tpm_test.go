package qemu

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestNewTPMHasOnlySHA256(t *testing.T) {
	need.Programs(t, "swtpm")
	dir := t.TempDir()
	stop, err := AttachTPM(exec.Command("true"), dir)
	if err != nil {
		t.Fatal(err)
	}
	stop()
	ours, theirs, err := socketPair()
	if err != nil {
		t.Fatal(err)
	}
	swtpm := exec.CommandContext(t.Context(), "swtpm", "socket", "--tpm2", "--tpmstate", "dir=.", "--fd", "3", "--terminate", "--flags", "not-need-init,startup-clear")
	swtpm.Dir, swtpm.ExtraFiles = dir, []*os.File{theirs}
	if err := swtpm.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = swtpm.Wait() })
	_ = theirs.Close()
	defer func() { _ = ours.Close() }()
	var response bytes.Buffer
	recorded := struct {
		io.Reader
		io.Writer
	}{io.TeeReader(ours, &response), ours}
	const getCapability, pcrs = 0x17a, "\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x08"
	if err := tpmCommand(recorded, 0x8001, getCapability, pcrs); err != nil {
		t.Fatal(err)
	}
	if got := response.Bytes(); bytes.Count(got, []byte("\xff\xff\xff")) != 1 || !bytes.Contains(got, []byte("\x00\x0b\x03\xff\xff\xff")) {
		t.Errorf("the banks are %x", got)
	}
}
