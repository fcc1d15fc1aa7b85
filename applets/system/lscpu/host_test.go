package lscpu

import (
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestTwoSocketsWithThreadsAndAnOfflineCPU(t *testing.T) {
	root := fstest.MapFS{cpuDir + "cpu12/online": {Data: []byte("0\n")}}
	for n := range 12 {
		core, socket := n%6, n%6/3
		for name, value := range map[string]string{
			"topology/thread_siblings_list": fmt.Sprint(core), "topology/core_siblings_list": fmt.Sprint(socket), fmt.Sprint("node", socket): "",
			"cache/index0/level": "3", "cache/index0/size": "1280K", "cache/index0/shared_cpu_list": fmt.Sprint(socket),
		} {
			root[fmt.Sprintf("%scpu%d/%s", cpuDir, n, name)] = &fstest.MapFile{Data: []byte(value)}
		}
	}
	h := host{root}
	cpus := h.cpus()
	require.Len(t, cpus, 12)
	require.Equal(t, cpu{number: 10, core: 4, socket: 1, node: "1"}, cpus[10])
	require.Subset(t, h.summary(cpus, false), []field{
		{"CPU(s):", "13"}, {"Thread(s) per core:", "2"}, {"Core(s) per socket:", "3"}, {"Socket(s):", "2"}, {"L3 cache:", "2.5 MiB (2 instances)"},
	})
}
