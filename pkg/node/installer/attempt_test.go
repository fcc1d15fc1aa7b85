package installer

import (
	"errors"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/internal/disk/luks"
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
}
