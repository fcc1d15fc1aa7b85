package spec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCgroupFiles(t *testing.T) {
	files, err := CgroupFiles(map[string]string{"other": "a", CgroupAnnotation + "memory.high": "12.5%", CgroupAnnotation + "cpu.weight": "50"}, 8000)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"memory.high": "1000", "cpu.weight": "50"}, files)

	for _, wrong := range [][2]string{{"cgroup.procs", "1"}, {"memory.max", "1G"}, {"memory.max", "101%"}, {"memory.min", "NaN%"}, {"cpu.weight", "5%"}} {
		_, err := CgroupFiles(map[string]string{CgroupAnnotation + wrong[0]: wrong[1]}, 8000)
		require.ErrorContains(t, err, wrong[0])
	}
}
