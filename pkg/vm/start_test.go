package vm

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// TestMain also stands in for the supervisor of a QEMU that exits at once.
func TestMain(m *testing.M) {
	if os.Args[0] != "vm" {
		os.Exit(m.Run())
	}
	earlier, _ := os.ReadFile("starts") // the first start has none
	if err := os.WriteFile("starts", append(earlier, '+'), 0o600); err != nil {
		fmt.Println(err)
	}
	if err := os.WriteFile(consoleLog, nil, 0o600); err != nil {
		fmt.Println(err)
	}
	fmt.Println("QEMU's complaint")
	os.Exit(1)
}

func TestAStartIsRepeatedWhileQEMUExits(t *testing.T) {
	slot := t.TempDir()
	require.NoError(t, disktest.MakeSlot(slot, "1"))
	n := (&Set{Dir: t.TempDir(), Progress: io.Discard}).node(1)
	require.NoError(t, os.Mkdir(n.path(""), 0o700))
	require.NoError(t, disktest.MakeImage(n.path(diskFile), slot))
	require.NoError(t, os.WriteFile(n.set.path(keyFile+".pub"), nil, 0o600))
	require.NoError(t, os.WriteFile(n.path(consoleLog), []byte("the last boot"), 0o600))

	err := n.start(t.Context(), Boot{BIOS: true, CPUs: 1}, "tcg")
	require.ErrorIs(t, err, qemu.ErrExited)
	require.ErrorContains(t, err, "QEMU's complaint")
	for file, want := range map[string]string{"starts": strings.Repeat("+", startTries), consoleLog + ".1": "the last boot"} {
		got, err := os.ReadFile(n.path(file))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}
