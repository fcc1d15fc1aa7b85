package manifest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/disk/quota"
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

// anySize is as likely to be in one power of two as in another.
func anySize(random *rand.Rand, least uint64, doublings int) uint64 {
	floor := least << random.IntN(doublings)
	return floor + random.Uint64N(floor)
}

// amount reads a threshold or a reservation as the kubelet does.
func amount(t *testing.T, text string, capacity uint64) uint64 {
	t.Helper()
	digits := strings.TrimRight(text, "%MGi")
	n, err := strconv.ParseUint(digits, 10, 64)
	require.NoError(t, err)
	return map[string]uint64{"": n, "%": n * capacity / 100, "M": n << 20, "Mi": n << 20, "Gi": n << 30}[text[len(digits):]]
}

// protectedMemory adds up what the image's top-level cgroups are guaranteed.
func protectedMemory(t *testing.T) (sum uint64) {
	for _, unit := range []string{"init.scope", "system.slice", "user.slice"} {
		text, err := os.ReadFile("../../../../rootfs/usr/lib/systemd/system/" + unit + ".d/corebox.conf")
		require.NoError(t, err)
		setting := regexp.MustCompile(`(?m)^MemoryMin=(\d+M)$`).FindSubmatch(text)
		require.NotNil(t, setting, unit)
		sum += amount(t, string(setting[1]), 0)
	}
	return sum
}

// TestKubeletActsBeforeTheReserve applies the kubelet's rules to nodes with 256 MiB to 256 TiB of disk and
// 1 GiB to 16 TiB of memory, at the moment when pods have used nearly all that the node lets them.
func TestKubeletActsBeforeTheReserve(t *testing.T) {
	configs := []string{
		"",
		"systemReserved: {memory: 512Mi, pid: '1000'}",
		"systemReserved: {cpu: 100m, pid: '2000'}",
		"evictionHard: {memory.available: 200Mi}",
		"evictionHard: {nodefs.available: 5%, nodefs.inodesFree: 3%}\nmergeDefaultEvictionSettings: true",
		"evictionSoft: {imagefs.available: 20%}\nimageGCHighThresholdPercent: 70\nimageGCLowThresholdPercent: 69",
	}
	protected := protectedMemory(t)
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		disk := func() (bytes, inodes Resource) {
			size := anySize(random, 256<<20, 20)
			count := size >> (12 + random.IntN(5))
			return Resource{size, quota.ReserveSize(size)}, Resource{count, quota.ReserveInodes(count)}
		}
		memory := anySize(random, gib, 14)
		r := Resources{PIDs: min(memory>>17, 1<<22)} // the defaults of threads-max and pid_max
		r.NodeBytes, r.NodeInodes = disk()
		r.ImageBytes, r.ImageInodes = r.NodeBytes, r.NodeInodes
		if random.IntN(2) == 0 {
			r.ImageBytes, r.ImageInodes = disk()
		}
		config := configs[random.IntN(len(configs))]
		s := thresholds(t, config, r)
		which := fmt.Sprintf("seed %d: %+v with %d bytes of memory and %q", seed, r, memory, config)

		for signal, resource := range map[string]Resource{
			"nodefs.available": r.NodeBytes, "nodefs.inodesFree": r.NodeInodes, "imagefs.available": r.ImageBytes, "imagefs.inodesFree": r.ImageInodes,
			"pid.available": {r.PIDs, amount(t, s.SystemReserved["pid"], 0)},
		} {
			forPods := resource.Total - resource.Reserved
			evictsBelow := amount(t, s.Hard[signal], resource.Total)
			require.Greater(t, evictsBelow, resource.Reserved+forPods/50, "%s: pods are stopped before any is evicted; %s", signal, which)
			require.Less(t, evictsBelow, resource.Reserved+forPods/5, "%s: pods are evicted too early; %s", signal, which)
		}

		atEviction := amount(t, s.Hard["imagefs.available"], r.ImageBytes.Total)
		usedPercent := 100 - int(atEviction*100/r.ImageBytes.Total)
		require.GreaterOrEqual(t, usedPercent, *s.ImageGCHigh, "pods go before images; %s", which)
		require.Less(t, *s.ImageGCLow, *s.ImageGCHigh, which)

		forNode, margin := amount(t, s.SystemReserved["memory"], 0), amount(t, s.Hard["memory.available"], memory)
		require.GreaterOrEqual(t, forNode, protected, which)
		require.Positive(t, margin, "the OOM killer comes first; %s", which)
		require.Less(t, forNode+margin, memory, "the kubelet would not start; %s", which)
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
