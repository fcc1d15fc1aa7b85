package quadlet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitsReachTheContainer(t *testing.T) {
	for lines, want := range map[string]string{
		"MemoryMax=64M":                       "--memory 67108864",
		"MemoryMax=1G\nMemoryMax=1.5G":        "--memory 1610612736",
		"MemoryMax=4096K":                     "--annotation io.corebox.cgroup.memory.max=4194304",
		"MemoryMax=50%":                       "--annotation io.corebox.cgroup.memory.max=50%%",
		"MemoryHigh=1000":                     "--annotation io.corebox.cgroup.memory.high=1000",
		"MemoryLow=1K":                        "--annotation io.corebox.cgroup.memory.low=1024",
		"MemoryMin=1K":                        "--annotation io.corebox.cgroup.memory.min=1024",
		"MemorySwapMax=0":                     "--annotation io.corebox.cgroup.memory.swap.max=0",
		"CPUQuota=20%":                        "--cpu-period 100000 --cpu-quota 20000",
		"CPUQuota=6400%":                      "--cpu-period 100000 --cpu-quota 6400000",
		"CPUQuota=0.5%":                       "--cpu-period 200000 --cpu-quota 1000",
		"CPUQuota=50%\nCPUQuotaPeriodSec=4ms": "--cpu-period 4000 --cpu-quota 2000",
		"CPUWeight=50":                        "--annotation io.corebox.cgroup.cpu.weight=50",
		"AllowedCPUs=0 2-3":                   "--cpuset-cpus 0,2-3",
		"AllowedMemoryNodes=0":                "--cpuset-mems 0",
		"TasksMax=100":                        "--pids-limit 100",
		"MemoryMax=infinity":                  "",
		"MemoryMax=1G\nMemoryMax=":            "",
	} {
		service, complaints := convertOne(t, "x.container", "[Container]\nImage=web\n[Service]\n"+lines)
		require.Empty(t, complaints, lines)
		require.Contains(t, service, strings.TrimSpace(":host-gateway "+want)+" web\n", lines)
		key, _, _ := strings.Cut(lines, "=")
		require.NotContains(t, service, key, "it would limit the client")
	}
}

func TestWhatIsIgnoredIsNamed(t *testing.T) {
	for lines, want := range map[string]string{
		"[Service]\nMemoryMax=512m":                     "MemoryMax=512m is ignored",
		"[Service]\nMemoryMax=512MB":                    "MemoryMax=512MB is ignored",
		"[Service]\nMemoryMax=99999999P":                "is ignored",
		"[Service]\nMemoryHigh=150%":                    "is ignored",
		"[Service]\nCPUQuota=2":                         "use a percentage",
		"[Service]\nCPUWeight=idle":                     "from 1 to 10000",
		"[Service]\nTasksMax=10%":                       "a number of tasks",
		"Memory=1g\n[Service]\nMemoryMax=2G":            "[Container] sets that limit too",
		"PodmanArgs=--cpus=1\n[Service]\nCPUQuota=200%": "[Container] sets that limit too",
		"Environment=GREETING=hello world":              `line 3: the value of GREETING ends at the first space`,
		"Label=a=b rule=Host(a) && Path(b)":             "the value of rule ends",
		"Label=io.containers.autoupdate=registry":       "Pull=newer",
	} {
		service, complaints := convertOne(t, "x.container", "[Container]\nImage=web\n"+lines)
		require.Contains(t, complaints, want, lines)
		require.NotEmpty(t, service, lines)
		require.NotContains(t, service, "--cpu-quota", lines)
	}
	_, complaints := convertOne(t, "x.container", "[Container]\nImage=web\nExec=sh -c '\\\n  a'\nEnvironment=TERM A=\"b c\" 'D=e f' G=")
	require.Empty(t, complaints)
}
