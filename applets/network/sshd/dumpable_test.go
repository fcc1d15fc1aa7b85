package sshd

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/sshd"
)

func TestSFTPProtectsItsMemoryFirst(t *testing.T) {
	t.Cleanup(func() {
		if err := unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0); err != nil {
			t.Error(err)
		}
	})
	if err := sshd.ServeSFTP([]string{"-Z"}); err == nil {
		t.Fatal("an unknown option was accepted")
	}
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 0 || err != nil {
		t.Errorf("dumpable is %d: %v", dumpable, err)
	}
}
