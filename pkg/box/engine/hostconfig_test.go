package engine_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// hostFields says what becomes of each field of HostConfig, given the value that follows:
//
//	spec     it changes the OCI configuration
//	inside   it changes what a container sees of itself
//	refused  Create fails
//	warned   Ignored names it
//	tested   the named test or script shows its effect
//	client   the client acts on it
const hostFields = `
Annotations spec {"a": "b"}
AutoRemove tested TestNoTraces
Binds inside ["volume:/data"]
BlkioDeviceReadBps spec [{"Path": "/dev/null", "Rate": 1}]
BlkioDeviceReadIOps spec [{"Path": "/dev/null", "Rate": 1}]
BlkioDeviceWriteBps spec [{"Path": "/dev/null", "Rate": 1}]
BlkioDeviceWriteIOps spec [{"Path": "/dev/null", "Rate": 1}]
BlkioWeight spec 100
BlkioWeightDevice spec [{"Path": "/dev/null", "Weight": 100}]
CapAdd spec ["NET_ADMIN"]
CapDrop spec ["KILL"]
Cgroup warned "container:other"
CgroupParent tested TestEndpoints
CgroupnsMode spec "private"
ConsoleSize spec [1, 1]
ContainerIDFile client --cidfile
CPUCount warned 1
CPUPercent warned 1
CPUPeriod spec 1000
CPUQuota spec 1000
CPURealtimePeriod spec 1000
CPURealtimeRuntime spec 1000
CPUShares spec 2
CpusetCpus spec "0"
CpusetMems spec "0"
DeviceCgroupRules spec ["c 1:3 r"]
DeviceRequests refused [{"Driver": "nvidia"}]
Devices spec [{"PathOnHost": "/dev/null", "PathInContainer": "/dev/more"}]
DNS inside ["192.0.2.53"]
DNSOptions inside ["ndots:7"]
DNSSearch inside ["example.org"]
ExtraHosts inside ["other:192.0.2.1"]
GroupAdd inside ["5"]
Init tested scripts/box/same
IOMaximumBandwidth warned 1
IOMaximumIOps warned 1
IpcMode spec "none"
Isolation refused "hyperv"
Links tested TestEndpoints
LogConfig tested TestDaemonJSONTakesEffect
MaskedPaths spec []
Memory spec 10000000
MemoryReservation spec 10000000
MemorySwap refused 10000000
MemorySwappiness spec 1
Mounts inside [{"Type": "tmpfs", "Target": "/data"}]
NanoCPUs spec 100000000
NetworkMode tested TestNames
OomKillDisable spec true
OomScoreAdj spec 1
PidMode inside "host"
PidsLimit spec 10
PortBindings tested TestPorts
Privileged spec true
PublishAllPorts tested TestEndpoints
ReadonlyPaths spec []
ReadonlyRootfs spec true
RestartPolicy tested TestMachineRestarts
Runtime refused "runsc"
SecurityOpt spec ["no-new-privileges"]
ShmSize spec 4096
StorageOpt refused {"speed": "1"}
Sysctls spec {"net.ipv4.ip_forward": "1"}
Tmpfs spec {"/data": ""}
Ulimits spec [{"Name": "nofile", "Soft": 1, "Hard": 1}]
Umask inside 63
UsernsMode refused "keep-id"
UTSMode inside "host"
VolumeDriver refused "nfs"
VolumesFrom refused ["missing"]`

func hostConfig(t *testing.T, fields string) *container.HostConfig {
	t.Helper()
	host := &container.HostConfig{NetworkMode: "none"}
	must(t, json.Unmarshal([]byte("{"+fields+"}"), host))
	return host
}

// TestEveryHostConfigField fails for a field that is not in hostFields, or not as it says.
func TestEveryHostConfigField(t *testing.T) {
	e := enginetest.Start(t)
	made := func(host *container.HostConfig) string {
		s, err := spec.Make(spec.Input{Config: shell(""), Host: host, Allowed: append(spec.DefaultCapabilities(), "CAP_NET_ADMIN")})
		must(t, err)
		text, err := json.Marshal(s)
		must(t, err)
		return string(text)
	}
	seen := func(host *container.HostConfig) string {
		const look = "cat /etc/resolv.conf /etc/hosts; ls /; id; umask; echo $$; test \"$(cat /proc/sys/kernel/hostname)\" = name"
		config := shell(look + " || echo other")
		config.Hostname = "name"
		c, err := e.Create("", container.CreateRequest{Config: config, HostConfig: host})
		must(t, err)
		text, _ := follow(t, e, c)
		return text
	}
	plain := seen(hostConfig(t, ""))
	if again := seen(hostConfig(t, "")); again != plain {
		t.Fatalf("two plain containers differ: %q, %q", plain, again)
	}
	listed := []string{"Resources"}
	for line := range strings.SplitSeq(strings.TrimSpace(hostFields), "\n") {
		fields := strings.SplitN(line, " ", 3)
		name, class := fields[0], fields[1]
		if listed = append(listed, name); class == "tested" || class == "client" {
			continue
		}
		ask := container.CreateRequest{Config: shell(""), HostConfig: hostConfig(t, fmt.Sprintf("%q: %s", name, fields[2]))}
		var ok bool
		switch class {
		case "spec":
			ok = made(ask.HostConfig) != made(hostConfig(t, ""))
		case "inside":
			ok = seen(ask.HostConfig) != plain
		case "refused":
			_, err := e.Create("", ask)
			ok = err != nil
		case "warned":
			ok = strings.Contains(strings.ToLower(fmt.Sprint(e.Ignored(ask))), strings.ToLower(name))
		}
		if !ok {
			t.Errorf("not true: %s", line)
		}
	}
	listed = append(listed, strings.Fields(`Type Source Target ReadOnly Consistency BindOptions VolumeOptions ImageOptions TmpfsOptions ClusterOptions
		Propagation NonRecursive CreateMountpoint ReadOnlyNonRecursive ReadOnlyForceRecursive NoCopy Labels Subpath DriverConfig SizeBytes Mode Options`)...)
	for _, kind := range []reflect.Type{
		reflect.TypeFor[container.HostConfig](), reflect.TypeFor[mount.Mount](), reflect.TypeFor[mount.BindOptions](),
		reflect.TypeFor[mount.VolumeOptions](), reflect.TypeFor[mount.ImageOptions](), reflect.TypeFor[mount.TmpfsOptions](),
	} {
		for _, field := range reflect.VisibleFields(kind) {
			if !slices.Contains(listed, field.Name) {
				t.Errorf("%s.%s is not classified", kind.Name(), field.Name)
			}
		}
	}
}

// TestSettingsThatDependOnOthers wants them named, in an error or a warning.
func TestSettingsThatDependOnOthers(t *testing.T) {
	e := enginetest.Start(t)
	for fields, want := range map[string]string{
		`"Privileged": true, "CapDrop": ["ALL"]`:                                              "CapDrop is ignored",
		`"SecurityOpt": ["apparmor=strict"]`:                                                  "apparmor=strict is ignored",
		`"SecurityOpt": ["label=type:svirt_t"]`:                                               "label=type:svirt_t is ignored",
		`"IpcMode": "host", "ShmSize": 4096`:                                                  "ShmSize is ignored",
		`"NetworkMode": "container:other", "Dns": ["192.0.2.53"]`:                             "Dns is ignored",
		`"PortBindings": {"80/tcp": [{}]}`:                                                    "PortBindings",
		`"LogConfig": {"Config": {"compress": "true"}}`:                                       "compress is ignored",
		`"LogConfig": {"Config": {"max_size": "1m"}}`:                                         "unknown log opt 'max_size'",
		`"LogConfig": {"Type": "journald", "Config": {"tag": "{{.Nmae}}"}}`:                   "Nmae",
		`"Mounts": [{"Type": "volume", "Target": "/a", "TmpfsOptions": {"SizeBytes": 1}}]`:    "TmpfsOptions must not",
		`"Mounts": [{"Type": "tmpfs", "Target": "/a", "TmpfsOptions": {"Options": [["x"]]}}]`: "invalid option: x",
		`"Annotations": {"io.corebox.health-exec": "true"}`:                                   "io.corebox.health-exec",
	} {
		ask := container.CreateRequest{Config: shell(""), HostConfig: hostConfig(t, fields)}
		warnings := e.Ignored(ask)
		if _, err := e.Create("", ask); !strings.Contains(fmt.Sprint(warnings, err), want) {
			t.Errorf("%s: %q, %v; want %s", fields, warnings, err, want)
		}
	}
	if warnings := (spec.Ignored(spec.Input{Config: shell(""), Host: hostConfig(t, `"MemorySwappiness": 1, "OomKillDisable": true`), CgroupV2: true})); len(warnings) != 2 {
		t.Errorf("with cgroup v2: %q", warnings)
	}
	c, err := e.Create("", container.CreateRequest{Config: shell(""), HostConfig: hostConfig(t, `"Annotations": {"io.corebox.health-exec": "[\"/check\", \"a b\"]"}`)})
	must(t, err)
	if got := c.Record().Config.Healthcheck.Test; !slices.Equal(got, []string{"CMD", "/check", "a b"}) {
		t.Errorf("the health check is %q", got)
	}
	const fields = `"Mounts": [{"Type": "tmpfs", "Target": "/a", "TmpfsOptions": {"Options": [["exec"]]}}], "Privileged": true, "Devices": [{"PathOnHost": "/dev/null", "PathInContainer": "/dev/more"}]`
	if got := output(t, e, "ls /dev/more; busybox cp /bin/busybox /a && /a/busybox echo runs", container.CreateRequest{HostConfig: hostConfig(t, fields)}); got != "/dev/more runs" {
		t.Errorf("with a mapped device and an executable tmpfs: %q", got)
	}
}
