package installer

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/luks"
)

func TestMediumDoesNotRebootForEver(t *testing.T) {
	d, vars := newSparseDisk(), variables(t.TempDir())
	if err := writeAtomically(d, testPlan(), nothing); err != nil {
		t.Fatal(err)
	}
	table, err := gpt.Read(d, layout.MinDisk, 512)
	if err != nil {
		t.Fatal(err)
	}
	state, _ := table.FindType(gpt.Var)
	const mountTimeAt = 1024 + 0x2c
	for name, superblock := range map[string]int64{"plain": 0, "encrypted": luks.DataOffset} {
		_, _ = d.WriteAt([]byte(name), state.Start+superblock+mountTimeAt)
		// A power cut may have ended the first attempt. After the refusal, somebody restarts the host.
		for attempt, want := range []error{nil, nil, errIgnored, nil, nil} {
			if err := vars.bootDisk(d, table, 512); !errors.Is(err, want) {
				t.Errorf("attempt %d after a boot with a %s STATE: %v, want %v", attempt+1, name, err, want)
			}
		}
	}
	table.ID[0]++
	if err := vars.bootDisk(d, table, 512); err != nil {
		t.Errorf("the attempts at one disk have counted for another: %v", err)
	}
}

func TestDamagedCountOfAttemptsIsNone(t *testing.T) {
	const progress = "progress"
	for _, damaged := range []string{"", "\x09", persistent + progress, persistent + progress + "\x09\x09"} {
		vars := variables(t.TempDir())
		require.NoError(t, os.WriteFile(filepath.Join(string(vars), attemptVariable), []byte(damaged), 0o600))
		for attempt, want := range []error{nil, nil, errIgnored} {
			if err := vars.noteAttempt([]byte(progress)); !errors.Is(err, want) {
				t.Errorf("attempt %d after the value %q: %v, want %v", attempt+1, damaged, err, want)
			}
		}
	}
}
