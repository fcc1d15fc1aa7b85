package runtime

import (
	"fmt"
	"testing"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runtime-spec/specs-go"
)

func TestMerged(t *testing.T) {
	old := cgroups.Resources{Memory: 1 << 20, CpusetCpus: "0", BlkioThrottleReadBpsDevice: []*cgroups.ThrottleDevice{
		cgroups.NewThrottleDevice(8, 0, 1), cgroups.NewThrottleDevice(8, 16, 2),
	}}
	got := merged(old, &specs.LinuxResources{
		CPU:     &specs.LinuxCPU{Shares: new(uint64(1024))},
		BlockIO: &specs.LinuxBlockIO{ThrottleReadBpsDevice: []specs.LinuxThrottleDevice{{LinuxBlockIODevice: specs.LinuxBlockIODevice{Major: 8}, Rate: 3}}},
	})
	if got.Memory != old.Memory || got.CpusetCpus != "0" {
		t.Errorf("what was left out has changed: %+v", got)
	}
	if got.CpuWeight != 100 {
		t.Errorf("1024 shares are a weight of %d in cgroup v2, want 100", got.CpuWeight)
	}
	if rates := fmt.Sprint(old.BlkioThrottleReadBpsDevice, got.BlkioThrottleReadBpsDevice); rates != "[8:0 1 8:16 2] [8:16 2 8:0 3]" {
		t.Errorf("rates before and after: %s", rates)
	}
}
