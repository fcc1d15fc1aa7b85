package manifest

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const gib = 1 << 30

func node(size, reserve uint64) Resources {
	bytes, inodes := Resource{size, reserve}, Resource{size >> 14, size >> 14 / 50}
	return Resources{NodeBytes: bytes, NodeInodes: inodes, ImageBytes: bytes, ImageInodes: inodes, PIDs: 15000}
}

func thresholds(t *testing.T, config string, r Resources) (s kubeletSettings) {
	t.Helper()
	text, err := Thresholds([]byte("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"+config), r)
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &s))
	return s
}

func TestKubeletActsBeforeTheReserve(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		size := gib + random.Uint64N(gib<<random.IntN(15))
		r := node(size, min(size/5, 2*gib))
		s := thresholds(t, "", r)
		free := func(signal string) uint64 {
			n, err := strconv.ParseUint(s.Hard[signal], 10, 64)
			require.NoError(t, err)
			return n
		}
		require.Greater(t, free("nodefs.available"), r.NodeBytes.Reserved+size/20, size)
		require.Less(t, free("imagefs.available"), size/3, size)
		require.Greater(t, free("nodefs.inodesFree"), r.NodeInodes.Reserved, size)
		require.Greater(t, free("imagefs.inodesFree"), r.ImageInodes.Reserved, size)
		require.Greater(t, free("pid.available"), uint64(reservedPIDs))
		freeAtCollection := size * uint64(100-*s.ImageGCHigh) / 100
		require.GreaterOrEqual(t, freeAtCollection+1, free("imagefs.available"), "images go before pods, on %d bytes", size)
		require.Less(t, *s.ImageGCLow, *s.ImageGCHigh)
		require.Equal(t, "100Mi", s.Hard["memory.available"])
		require.Equal(t, map[string]string{"memory": "512Mi", "pid": "1000"}, s.SystemReserved)
	}
}

func TestOperatorsThresholdsCountFromTheReserve(t *testing.T) {
	r := node(12*gib, 2*gib)
	s := thresholds(t, `
evictionHard: {nodefs.available: 1Gi, imagefs.available: 0%}
evictionSoft: {nodefs.available: 50%}
imageGCHighThresholdPercent: 100
systemReserved: {memory: 2Gi, cpu: 500m}`, r)
	require.Subset(t, s.Hard, map[string]string{"nodefs.available": strconv.Itoa(3 * gib), "imagefs.available": "0%", "pid.available": "1700"})
	require.NotContains(t, s.Hard, "memory.available")
	require.Equal(t, map[string]string{"nodefs.available": strconv.Itoa(7 * gib)}, s.Soft)
	require.Equal(t, 100, *s.ImageGCHigh)
	require.Equal(t, map[string]string{"memory": "2Gi", "cpu": "500m", "pid": "1000"}, s.SystemReserved)

	s = thresholds(t, "evictionHard: {memory.available: 1Gi}\nmergeDefaultEvictionSettings: true", r)
	require.Equal(t, "1Gi", s.Hard["memory.available"])
	require.Equal(t, strconv.Itoa(3*gib), s.Hard["nodefs.available"])

	s = thresholds(t, "", node(12*gib, 0))
	require.Equal(t, "15%", s.Hard["imagefs.available"])
	require.Equal(t, 85, *s.ImageGCHigh)

	for _, bad := range []string{"1GB", "-1", "101%", "NaN%", "NaN", "Gi", "1e30"} {
		_, err := Thresholds([]byte("evictionHard: {nodefs.available: '"+bad+"'}"), r)
		require.ErrorContains(t, err, "nodefs.available", bad)
	}
}
