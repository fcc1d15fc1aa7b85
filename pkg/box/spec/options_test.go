package spec

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// request returns an ordinary container on cgroup v2, with the members of Input that some JSON sets.
func request(t *testing.T, members string) Input {
	t.Helper()
	in := Input{
		ID: "1", Config: &container.Config{}, Host: &container.HostConfig{}, Hostname: "box", CgroupV2: true, Cgroup: "/box/1",
		Allowed: append(DefaultCapabilities(), "CAP_SYS_ADMIN", "CAP_SYS_BOOT", "CAP_SYS_NICE"),
	}
	if err := json.Unmarshal([]byte("{"+members+"}"), &in); err != nil {
		t.Fatalf("%s: %v", members, err)
	}
	return in
}

// facts lists what a container may do, each as a word or a few.
func facts(s *specs.Spec) map[string]bool {
	all := map[string]bool{}
	add := func(holds bool, format string, value string) {
		if holds {
			all[strings.Replace(format, "%s", value, 1)] = true
		}
	}
	each := func(format string, values []string) {
		for _, value := range values {
			add(true, format, value)
		}
	}
	add(s.Root.Readonly, "read-only root", "")
	add(s.Process.NoNewPrivileges, "no new privileges", "")
	add(s.Process.Terminal, "terminal", "")
	add(s.Hostname != "", "hostname", "")
	add(s.Process.OOMScoreAdj != nil, "OOM score", "")
	add(s.Linux.RootfsPropagation != "", "root is %s", s.Linux.RootfsPropagation)
	add(slices.Contains(s.Linux.MaskedPaths, "/proc/kcore"), "masked paths", "")
	add(slices.Contains(s.Linux.ReadonlyPaths, "/proc/sys"), "read-only paths", "")
	each("%s", s.Process.Capabilities.Bounding)
	each("ambient %s", s.Process.Capabilities.Ambient)
	each("annotation %s", slices.Collect(maps.Keys(s.Annotations)))
	for _, ns := range s.Linux.Namespaces {
		add(true, "%s namespace", string(ns.Type)+ns.Path)
	}
	for _, m := range s.Mounts {
		add(true, "%s", m.Destination)
		add(slices.Contains(m.Options, "ro"), "read-only %s", m.Destination)
	}
	for _, rule := range s.Linux.Resources.Devices {
		number := func(n *int64) string {
			if n == nil {
				return "*"
			}
			return fmt.Sprint(*n)
		}
		add(rule.Allow, "device %s", strings.TrimSpace(fmt.Sprintf("%s %s:%s %s", rule.Type, number(rule.Major), number(rule.Minor), rule.Access)))
	}
	if filter := s.Linux.Seccomp; filter != nil {
		add(true, "%s", string(filter.DefaultAction))
		for _, rule := range filter.Syscalls {
			add(rule.Action == specs.ActAllow && slices.Contains(rule.Names, "pivot_root"), "pivot_root", "")
		}
	}
	return all
}

// Each row lists ALL that differs from TestDefaultConfinement.
func TestOptionsChangeOnlyWhatTheyName(t *testing.T) {
	const (
		system     = `"Annotations":{"io.corebox.system":"true"}`
		forInit    = "+/run, +/run/lock, +/tmp, +annotation io.corebox.system, "
		privileged = "+CAP_SYS_ADMIN, +CAP_SYS_BOOT, +CAP_SYS_NICE, +device *:* rwm, -masked paths, -read-only paths, -read-only /sys, "
		cgroups    = "-read-only /sys/fs/cgroup"
		profile    = `{\"defaultAction\":\"SCMP_ACT_LOG\"}`
	)
	made := func(members string) map[string]bool {
		s, err := Make(request(t, members))
		if err != nil {
			t.Fatalf("%s: %v", members, err)
		}
		return facts(s)
	}
	ordinary := made("")
	for _, fact := range []string{"read-only root", "no new privileges", "terminal", "OOM score", "root is rshared", "root is rslave", "/run", "pivot_root"} {
		if ordinary[fact] {
			t.Errorf("an ordinary container has: %s", fact)
		}
	}
	for members, want := range map[string]string{
		`"Host":{"ReadonlyRootfs":true}`:                     "+read-only root",
		`"Host":{"OomScoreAdj":500}`:                         "+OOM score",
		`"Host":{"SecurityOpt":["no-new-privileges"]}`:       "+no new privileges",
		`"Host":{"SecurityOpt":["no-new-privileges:true"]}`:  "+no new privileges",
		`"Host":{"SecurityOpt":["no-new-privileges=false"]}`: "",
		`"Host":{"SecurityOpt":["writable-cgroups"]}`:        cgroups,
		`"Host":{"SecurityOpt":["writable-cgroups=true"]}`:   cgroups,
		`"Host":{"SecurityOpt":["writable-cgroups=false"]}`:  "",
		`"Host":{"SecurityOpt":["seccomp=unconfined"]}`:      "-SCMP_ACT_ERRNO",
		`"Host":{"SecurityOpt":["seccomp=` + profile + `"]}`: "+SCMP_ACT_LOG, -SCMP_ACT_ERRNO",

		`"Host":{"SecurityOpt":["apparmor=x","label=disable","systempaths=unconfined"]}`: "",
		`"Seccomp":"unconfined","Host":{"SecurityOpt":["seccomp=builtin"]}`:              "",

		`"Seccomp":"` + profile + `"`:                             "+SCMP_ACT_LOG, -SCMP_ACT_ERRNO",
		`"Host":{"MaskedPaths":[]}`:                               "-masked paths",
		`"Host":{"ReadonlyPaths":[]}`:                             "-read-only paths",
		`"Ambient":["CAP_KILL","CAP_SYS_ADMIN"]`:                  "+ambient CAP_KILL",
		`"Host":{"CapAdd":["KILL"],"CapDrop":["KILL"]}`:           "-CAP_KILL",
		`"Host":{"CapAdd":["ALL"],"CapDrop":["ALL","SYS_ADMIN"]}`: "+CAP_SYS_BOOT, +CAP_SYS_NICE",
		`"UserNamespace":true`:                                    "",

		`"Network":"host"`:               "-network namespace",
		`"PID":"/other"`:                 "+pid/other namespace, -pid namespace",
		`"UTS":"host"`:                   "-hostname, -uts namespace",
		`"Host":{"CgroupnsMode":"host"}`: "-cgroup namespace",
		`"CgroupV2":false`:               "-cgroup namespace",
		`"CgroupV2":false,"Host":{"CgroupnsMode":"private"}`: "",
		`"Host":{"IpcMode":"none"}`:                          "-/dev/shm",

		`"Mounts":[{"destination":"/a","options":["rshared"]}]`: "+/a, +root is rshared",
		`"Mounts":[{"destination":"/a","options":["shared"]}]`:  "+/a, +root is rshared",
		`"Mounts":[{"destination":"/a","options":["rslave"]}]`:  "+/a, +root is rslave",
		`"Mounts":[{"destination":"/a","options":["slave"]}]`:   "+/a, +root is rslave",
		`"Mounts":[{"destination":"/dev"}]`:                     "-/dev/mqueue, -/dev/pts, -/dev/shm",
		`"Config":{"Tty":true},"Mounts":[{"destination":"/a"}]`: "+/a, +terminal",

		`"Config":{"Tty":true},"Mounts":[{"destination":"/dev"}]`:                             "+device c 5:1 r, +terminal, -/dev/mqueue, -/dev/pts, -/dev/shm",
		`"Host":{"Devices":[{"PathOnHost":"/dev/null"}]}`:                                     "+device c 1:3 rwm",
		`"Host":{"Devices":[{"PathOnHost":"/dev/zero","CgroupPermissions":"r"}]}`:             "+device c 1:5 r",
		`"Host":{"DeviceCgroupRules":["b 8:* r"]}`:                                            "+device b 8:* r",
		`"Config":{"Labels":{"` + lockfile.Label + `":"x"}},"Host":{"Annotations":{"a":"b"}}`: "+annotation a, +annotation " + lockfile.Label,

		`"Host":{"Privileged":true}`: privileged + cgroups + ", -SCMP_ACT_ERRNO",

		`"Host":{"Privileged":true,"SecurityOpt":["seccomp=builtin","writable-cgroups=false"]}`: privileged,

		`"Host":{` + system + `}`:                        forInit + "+CAP_SYS_BOOT, " + cgroups,
		`"Host":{` + system + `,"CapDrop":["SYS_BOOT"]}`: forInit + cgroups,
		`"CgroupV2":false,"Host":{` + system + `}`:       forInit + "+CAP_SYS_BOOT, +/sys/fs/cgroup/systemd",
		`"UserNamespace":true,"Host":{` + system + `}`:   forInit + "+CAP_SYS_ADMIN, +CAP_SYS_BOOT, +CAP_SYS_NICE, +pivot_root, " + cgroups,

		`"UserNamespace":true,"Seccomp":"` + profile + `","Host":{` + system + `}`: forInit + "+CAP_SYS_ADMIN, +CAP_SYS_BOOT, +CAP_SYS_NICE, +SCMP_ACT_LOG, -SCMP_ACT_ERRNO, " + cgroups,
	} {
		expected := maps.Clone(ordinary)
		for change := range strings.SplitSeq(want, ", ") {
			if fact, isAdded := strings.CutPrefix(change, "+"); isAdded {
				expected[fact] = true
				continue
			}
			fact := strings.TrimPrefix(change, "-")
			if fact != "" && !ordinary[fact] {
				t.Errorf("an ordinary container lacks: %s", fact)
			}
			delete(expected, fact)
		}
		got := made(members)
		for _, fact := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(expected))) {
			if got[fact] != expected[fact] {
				t.Errorf("%s: %q is %t", members, fact, got[fact])
			}
		}
	}
}

func TestSystemContainerThatDropsAllGetsNoAdministration(t *testing.T) {
	s, err := Make(request(t, `"UserNamespace":true,"Host":{"Annotations":{"io.corebox.system":"true"},"CapDrop":["ALL"]}`))
	if err != nil {
		t.Fatal(err)
	}
	if have := s.Process.Capabilities.Bounding; !slices.Equal(have, []string{"CAP_SYS_BOOT"}) {
		t.Errorf("it has %v", have)
	}
}

func TestWhatNeedsTheHostsUsers(t *testing.T) {
	for host, want := range map[string]bool{
		`"NetworkMode":"bridge"`: false, `"UsernsMode":"host"`: true, `"Privileged":true`: true,
		`"NetworkMode":"host"`: true, `"IpcMode":"host"`: true, `"UTSMode":"host"`: true,
	} {
		if got := NeedsHostUsers(request(t, `"Host":{`+host+`}`).Host); got != want {
			t.Errorf("%s: got %t", host, got)
		}
	}
}

func TestLimitsReachTheRuntime(t *testing.T) {
	for members, want := range map[string]string{
		``:                              `{"memory":{},"cpu":{},"blockIO":{}}`,
		`"Host":{"PidsLimit":0}`:        `{"memory":{},"cpu":{},"blockIO":{}}`,
		`"Host":{"PidsLimit":1}`:        `"pids":{"limit":1}`,
		`"Host":{"Memory":6291456}`:     `"memory":{"limit":6291456,"swap":12582912}`,
		`"Host":{"NanoCpus":500000000}`: `"cpu":{"quota":50000,"period":100000}`,
		`"Host":{"CpuShares":1}`:        `"cpu":{"shares":2}`,
		`"Host":{"BlkioWeight":10}`:     `"blockIO":{"weight":10}`,

		`"Pod":true,"Host":{"Memory":4096,"MemorySwap":4096,"MemoryReservation":1}`: `"memory":{"limit":4096,"reservation":1,"swap":4096}`,
		`"Host":{"CpuQuota":2000,"CpuPeriod":3000}`:                                 `"cpu":{"quota":2000,"period":3000}`,
		`"Host":{"CpuRealtimeRuntime":2,"CpuRealtimePeriod":3}`:                     `"cpu":{"realtimeRuntime":2,"realtimePeriod":3}`,
		`"Host":{"MemorySwappiness":0,"OomKillDisable":true}`:                       `"memory":{}`,
		`"CgroupV2":false,"Host":{"MemorySwappiness":0,"OomKillDisable":true}`:      `"memory":{"swappiness":0,"disableOOMKiller":true}`,
		`"CgroupV2":false,"Host":{"MemorySwappiness":-1}`:                           `"memory":{}`,
		`"Host":{"BlkioDeviceWriteBps":[{"Path":"/dev/null","Rate":5}]}`:            `"throttleWriteBpsDevice":[{"major":1,"minor":3,"rate":5}]`,
	} {
		s, err := Make(request(t, members))
		if err != nil {
			t.Fatalf("%s: %v", members, err)
		}
		s.Linux.Resources.Devices = nil
		got, err := json.Marshal(s.Linux.Resources)
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s, %v; want %s", members, got, err, want)
		}
	}
}

func TestRefusedOptions(t *testing.T) {
	for host, want := range map[string]string{
		`"CapAdd":["SYS_ADMN"]`:                   "unknown capability",
		`"CapDrop":["NET_RWA"]`:                   "unknown capability",
		`"SecurityOpt":["no-new-privileges=yes"]`: "invalid --security-opt",
		`"SecurityOpt":["no-new-priviliges"]`:     "invalid --security-opt",
		`"SecurityOpt":["magic=true"]`:            "invalid --security-opt",
		`"SecurityOpt":["seccomp"]`:               "invalid --security-opt",
		`"SecurityOpt":["apparmor"]`:              "invalid --security-opt",
		`"SecurityOpt":["writable-cgroups=no"]`:   "invalid --security-opt",
		`"DeviceCgroupRules":["c 1:3"]`:           "invalid device cgroup rule",
		`"DeviceCgroupRules":["x 1:3 r"]`:         "invalid device cgroup rule",
		`"DeviceCgroupRules":["c 1:3 x"]`:         "invalid device cgroup rule",
		`"Devices":[{"PathOnHost":"/absent"}]`:    "error gathering device information",
		`"MemorySwap":8000000`:                    "always set the Memory limit",
		`"Memory":8000000,"MemorySwap":7000000`:   "larger than memory limit",
		`"CpuShares":-1`:                          "invalid CPU shares",
		`"NanoCpus":1,"CpuPeriod":1000`:           "Conflicting options",
		`"BlkioWeight":9`:                         "blkio weight",
		`"BlkioWeight":1001`:                      "blkio weight",
		`"CgroupnsMode":"hots"`:                   "invalid cgroup namespace mode",
		`"UsernsMode":"hots"`:                     "invalid user namespace mode",
		`"Umask":512`:                             "invalid Umask",
		`"ShmSize":-1`:                            "SHM size",
		`"OomScoreAdj":-1001`:                     "oom score adj",
		`"PortBindings":{"0/tcp":[]}`:             "invalid port specification",
		`"ExtraHosts":[":10.0.0.1"]`:              "bad format for add-host",
		`"LogConfig":{"Type":"magic"}`:            "no log driver named",

		`"BlkioDeviceReadBps":[{"Path":"/absent"}]`:                                 "cannot use the device",
		`"LogConfig":{"Config":{"max-size":"0"}}`:                                   "invalid max-size",
		`"LogConfig":{"Config":{"max-file":"0"}}`:                                   "invalid max-file",
		`"LogConfig":{"Type":"json-file","Config":{"magic":"1"}}`:                   "unknown log opt",
		`"Annotations":{"io.corebox.system":"true"},"CgroupnsMode":"host"`:          "its own PID and cgroup namespaces",
		`"Mounts":[{"Type":"tmpfs","Source":"/"}]`:                                  "Source must not be specified",
		`"Mounts":[{"Type":"volume","BindOptions":{"NonRecursive":true}}]`:          "BindOptions must not be specified",
		`"Mounts":[{"Type":"bind","VolumeOptions":{"Subpath":"a"}}]`:                "VolumeOptions must not be specified",
		`"Mounts":[{"Type":"bind","ImageOptions":{"Subpath":"a"}}]`:                 "ImageOptions must not be specified",
		`"Mounts":[{"Type":"bind","TmpfsOptions":{"SizeBytes":1}}]`:                 "TmpfsOptions must not be specified",
		`"Mounts":[{"Type":"bind","ClusterOptions":{}}]`:                            "ClusterOptions must not be specified",
		`"Mounts":[{"Type":"bind","BindOptions":{"Propagation":"rw"}}]`:             "invalid propagation mode",
		`"Mounts":[{"Type":"tmpfs","TmpfsOptions":{"Options":[["suid"]]}}]`:         "invalid option: suid",
		`"DeviceRequests":[{"Driver":"cdi","Options":{"a":"b"}}]`:                   "take no options",
		`"DeviceRequests":[{"Driver":"cdi","Count":1}]`:                             "requested by name",
		`"DeviceRequests":[{"Driver":"cdi","DeviceIDs":["gpu"]}]`:                   "invalid CDI device",
		`"DeviceRequests":[{"Capabilities":[["gpu"]],"Count":1,"DeviceIDs":["0"]}]`: "both Count and DeviceIDs",
	} {
		in := request(t, `"Host":{`+host+`}`)
		err := Check(in.Config, in.Host)
		if err == nil {
			_, err = Make(in)
		}
		if !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", host, err, want)
		}
	}
}

func TestAcceptedOptions(t *testing.T) {
	in := request(t, `"Config":{"StopSignal":"HUP","WorkingDir":"/srv"},"Host":{
		"RestartPolicy":{"Name":"no"},"AutoRemove":true,"Runtime":"runc","VolumeDriver":"local","Umask":511,"OomScoreAdj":-1000,
		"UTSMode":"container:a","UsernsMode":"container:a","Tmpfs":{"/tmp":""},"PortBindings":{"80/tcp":[{}]},
		"MemoryReservation":6291456,"CpuQuota":1000,"BlkioWeight":1000,"Ulimits":[{"Name":"nofile","Soft":1,"Hard":1},{"Name":"core","Soft":1,"Hard":-1}],
		"LogConfig":{"Type":"json-file","Config":{"max-size":"1m","max-file":"1"}},
		"Mounts":[
			{"Type":"bind","Source":"/a","BindOptions":{"Propagation":"rslave"},"VolumeOptions":{}},{"Type":"bind","BindOptions":{"NonRecursive":true}},
			{"Type":"volume","VolumeOptions":{"Subpath":"a"}},{"Type":"image","ImageOptions":{"Subpath":"a"}},
			{"Type":"tmpfs","TmpfsOptions":{"Options":[["exec"],["noexec"]]}}],
		"DeviceRequests":[{"Driver":"cdi","DeviceIDs":["a.example/b=c"]},{"Capabilities":[["gpu"]],"Count":1},{"Capabilities":[["gpu"]],"DeviceIDs":["0"]}]}`)
	if err := Check(in.Config, in.Host); err != nil {
		t.Error(err)
	}
	if s, err := Make(in); err != nil || s.Process.Cwd != "/srv" {
		t.Error(err)
	}
}

// A protection that is asked for and has no effect must not pass in silence.
func TestIgnoredProtectionsAreReported(t *testing.T) {
	for members, want := range map[string]string{
		`"Host":{"CapDrop":["ALL"],"MaskedPaths":["/a"],"ReadonlyPaths":["/a"],"SecurityOpt":["label=disable","apparmor=unconfined"]}`: "",
		`"Host":{"Privileged":true,"Devices":[{"PathOnHost":"/dev/null","CgroupPermissions":"rwm"},{"PathOnHost":"/dev/null"}]}`:       "",
		`"Host":{"Privileged":true,"Devices":[{"PathOnHost":"/dev/null","CgroupPermissions":"r"}]}`:                                    "Devices:",

		`"AppArmor":"x","Host":{"SecurityOpt":["apparmor=x"]}`: "",
		`"Host":{"SecurityOpt":["apparmor=x"]}`:                "SecurityOpt",
		`"Host":{"SecurityOpt":["label=level:s0"]}`:            "SecurityOpt",
		`"Host":{"SecurityOpt":["systempaths=x"]}`:             "SecurityOpt",
		`"Host":{"Privileged":true,"CapDrop":["ALL"]}`:         "CapDrop",
		`"Host":{"Privileged":true,"MaskedPaths":["/a"]}`:      "MaskedPaths",
		`"Host":{"Privileged":true,"ReadonlyPaths":["/a"]}`:    "ReadonlyPaths",
	} {
		var settings []string
		for _, warning := range Ignored(request(t, members)) {
			settings = append(settings, strings.Fields(warning)[0])
		}
		if got := strings.Join(settings, " "); got != want {
			t.Errorf("%s: got warnings about %q", members, got)
		}
	}
}

func TestRequestGetsOnlyItsGPUs(t *testing.T) {
	available := []string{"amd.com/gpu=0", "amd.com/gpu=1"}
	for requests, want := range map[string]string{
		`{"Capabilities":[["gpu"]],"Count":2}`:                           "[amd.com/gpu=0 amd.com/gpu=1]",
		`{"Capabilities":[["gpu"]],"Count":-1}`:                          "[amd.com/gpu=all]",
		`{"Capabilities":[["gpu"]],"DeviceIDs":["1","1"]}`:               "[amd.com/gpu=1]",
		`{"Capabilities":[["gpu"]],"Count":3}`:                           "fewer than 3 GPUs",
		`{"Capabilities":[["gpu"]],"Driver":"nvidia","DeviceIDs":["0"]}`: "no CDI specification",
		`{"Driver":"cdi","DeviceIDs":["a.example/b=c"]}`:                 "[a.example/b=c]",
	} {
		names, err := CDINames(request(t, `"Host":{"DeviceRequests":[`+requests+`]}`).Host.DeviceRequests, available)
		if got := fmt.Sprint(names, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", requests, got)
		}
	}
}

func TestDaemonDefaultsYieldToOwnLimits(t *testing.T) {
	ulimits := []*container.Ulimit{{Name: "nofile", Soft: 9, Hard: 9}, {Name: "core", Soft: 9, Hard: 9}}
	for profile, want := range map[string]string{"": "SCMP_ACT_ERRNO", `{"defaultAction":"SCMP_ACT_LOG"}`: "SCMP_ACT_LOG"} {
		s, err := Make(request(t, `"Host":{"Ulimits":[{"Name":"nofile","Soft":1,"Hard":1}]}`))
		if err != nil {
			t.Fatal(err)
		}
		err = ApplyDefaults(s, profile, ulimits)
		if limits := fmt.Sprint(s.Process.Rlimits); err != nil || !facts(s)[want] || limits != "[{RLIMIT_NOFILE 1 1} {RLIMIT_CORE 9 9}]" {
			t.Errorf("with the profile %q: %s, %v; %s: %t", profile, limits, err, want, facts(s)[want])
		}
	}
}
