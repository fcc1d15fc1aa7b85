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
		if err := vars.bootDisk(d, table, 512); err != nil {
			t.Errorf("after a boot with a %s STATE: %v", name, err)
		}
		if err := vars.bootDisk(d, table, 512); !errors.Is(err, errIgnored) {
			t.Errorf("without a boot in between: %v", err)
		}
	}
}
