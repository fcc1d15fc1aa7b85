package api

import (
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

func pointer[T any](of T) *T { return &of }

// disk returns the path of any of the machine's.
func disk(t *testing.T) string {
	for _, about := range need(filepath.Glob("/sys/block/*"))(t) {
		device := "/dev/" + filepath.Base(about)
		if _, err := os.Stat(device); err == nil {
			return device
		}
	}
	t.Fatal("this machine has no disk to limit")
	return ""
}

// settings makes containers with everything in them that the documentation has for a machine with
// Linux, looks at it from within, and asks for it again.
func (m *moby) settings(t *testing.T) {
	slow := []*blkiodev.ThrottleDevice{{Path: disk(t), Rate: 1 << 20}}
	folder, port, group := t.TempDir(), network.MustParsePort("80/tcp"), fmt.Sprintf("settings-%d", os.Getpid())
	m.start(t, "donor", "echo given > /given/file; sleep 1000", func(o *client.ContainerCreateOptions) {
		o.Config.Volumes, o.HostConfig.NetworkMode = map[string]struct{}{"/given": {}}, "bridge"
	})
	need(m.VolumeCreate(t.Context(), client.VolumeCreateOptions{Name: "parts"}))(t)
	maker := m.start(t, "maker", "busybox mkdir -p /v/a/b; echo part > /v/a/b/file", func(o *client.ContainerCreateOptions) { o.HostConfig.Binds = []string{"parts:/v"} })
	exit(m.ContainerWait(t.Context(), maker, client.ContainerWaitOptions{}))
	m.create(t, "parted", "true", func(o *client.ContainerCreateOptions) {
		o.HostConfig.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "parts", Target: "/same", VolumeOptions: &mount.VolumeOptions{Subpath: "a/b"}}}
	})

	asked := map[string]any{} // all settings of the containers, in the API's words
	for _, test := range []struct {
		name string
		host container.HostConfig
		see  string // command line
		want string // lines that it has to print, in any order and among others
	}{
		{"files", container.HostConfig{
			NetworkMode: "none", Binds: []string{folder + ":/folder:ro"}, VolumesFrom: []string{"donor:ro", "parted"}, ReadonlyRootfs: true, ShmSize: 1 << 20,
			Tmpfs: map[string]string{"/memory": "size=2m"}, MaskedPaths: []string{"/proc/version"}, ReadonlyPaths: []string{"/proc/sys"}, VolumeDriver: "local",
			Mounts:    []mount.Mount{{Type: mount.TypeVolume, Source: "parts", Target: "/part", VolumeOptions: &mount.VolumeOptions{Subpath: "a/b"}}},
			LogConfig: container.LogConfig{Type: "json-file", Config: map[string]string{"max-size": "1m"}}, AutoRemove: true,
		}, `cat /given/file /part/file; ls /part; echo same $(cat /same/file); touch /folder/x /given/x /x 2>&1; busybox df -m /memory /dev/shm | busybox awk '{print $2, $6}'; busybox wc -c /proc/version; echo 0 > /proc/sys/kernel/panic`,
			"given\npart\nfile\nsame part\ntouch: /folder/x: Read-only file system\ntouch: /given/x: Read-only file system\ntouch: /x: Read-only file system\n2 /memory\n1 /dev/shm\n0 /proc/version\nsh: can't create /proc/sys/kernel/panic: Read-only file system"},
		{"network", container.HostConfig{
			NetworkMode: "bridge", PortBindings: network.PortMap{port: {{HostIP: netip.MustParseAddr("127.0.0.1")}}}, PublishAllPorts: true, Links: []string{"donor:friend"},
			DNS: []netip.Addr{netip.MustParseAddr("10.9.8.7")}, DNSOptions: []string{"ndots:3"}, DNSSearch: []string{"a.test"}, ExtraHosts: []string{"extra:10.9.8.6"},
			Sysctls: map[string]string{"net.ipv4.ip_default_ttl": "77"}, RestartPolicy: container.RestartPolicy{Name: "on-failure", MaximumRetryCount: 1},
		}, "cat /etc/resolv.conf /proc/sys/net/ipv4/ip_default_ttl; busybox grep extra /etc/hosts; busybox awk '/friend/ {print $2}' /etc/hosts",
			"nameserver 10.9.8.7\nsearch a.test\noptions ndots:3\n77\n10.9.8.6\textra\nfriend"},
		{"process", container.HostConfig{
			NetworkMode: "none", CapAdd: []string{"CAP_NET_ADMIN"}, CapDrop: []string{"ALL"}, GroupAdd: []string{"99"}, OomScoreAdj: 900, SecurityOpt: []string{"no-new-privileges"}, Init: pointer(false),
			IpcMode: "private", CgroupnsMode: "private", Runtime: "runc", Annotations: map[string]string{"a": "b"}, Isolation: "default",
			Resources: container.Resources{
				Devices: []container.DeviceMapping{{PathOnHost: "/dev/zero", PathInContainer: "/dev/nought", CgroupPermissions: "r"}}, DeviceCgroupRules: []string{"c 1:5 r"},
				Ulimits: []*units.Ulimit{{Name: "nofile", Soft: 100, Hard: 200}}, PidsLimit: pointer(int64(50)), Memory: 64 << 20, MemorySwap: 64 << 20, MemoryReservation: 32 << 20, MemorySwappiness: pointer(int64(10)),
				OomKillDisable: pointer(false), CPUShares: 512, CPUPeriod: 50_000, CPUQuota: 25_000, CpusetCpus: "0", CpusetMems: "0", CgroupParent: group,
				BlkioDeviceReadBps: slow, BlkioDeviceWriteBps: slow, BlkioDeviceReadIOps: slow, BlkioDeviceWriteIOps: slow,
			},
		}, "busybox grep -E 'CapEff|NoNewPrivs|Groups|Cpus_allowed_list' /proc/self/status; cat /proc/self/oom_score_adj; ulimit -n; ulimit -Hn; busybox head -c 1 /dev/nought | busybox wc -c",
			"CapEff:\t0000000000001000\nNoNewPrivs:\t1\nGroups:\t0 99 \nCpus_allowed_list:\t0\n900\n100\n200\n1"},
		{"machine", container.HostConfig{
			NetworkMode: "host", PidMode: "host", UTSMode: "host", UsernsMode: "host", Privileged: true, ConsoleSize: [2]uint{12, 34}, Resources: container.Resources{NanoCPUs: 5e8},
		}, "busybox stty size; test $$ -gt 1 && echo seen; test -b " + disk(t) + " && echo devices", "12 34\nseen\ndevices"},
	} {
		id := m.create(t, "set-"+test.name, test.see, func(o *client.ContainerCreateOptions) {
			o.HostConfig, o.Config.Tty = &test.host, test.host.ConsoleSize[0] > 0
		})
		if test.host.LogConfig.Type == "" { // the engine names its defaults
			test.host.LogConfig = container.LogConfig{Type: "json-file", Config: map[string]string{"max-size": "10m", "max-file": "3"}}
		}
		given, told := inWords(t, test.host), inWords(t, m.inspect(t, id).HostConfig)
		for name, value := range given {
			if asked[name] = value; name != "Links" && !reflect.DeepEqual(told[name], value) { // links are told with both names
				t.Errorf("%s: asked for %s %v, told of %v", test.name, name, value, told[name])
			}
		}
		screen := need(m.ContainerAttach(t.Context(), id, client.ContainerAttachOptions{Stream: true, Stdout: true, Stderr: true}))(t)
		need(m.ContainerStart(t.Context(), id, client.ContainerStartOptions{}))(t)
		seen := ""
		if test.host.ConsoleSize[0] > 0 {
			seen = strings.ReplaceAll(readAll(t, screen.Reader), "\r", "")
		} else {
			seen = apart(t, screen.Reader)
		}
		screen.Close()
		exit(m.ContainerWait(t.Context(), id, client.ContainerWaitOptions{}))
		lines := strings.FieldsFunc(seen, func(r rune) bool { return r == '\n' || r == '|' })
		for line := range strings.SplitSeq(test.want, "\n") {
			if !slices.Contains(lines, line) {
				t.Errorf("%s: %q is missing in\n%s", test.name, line, seen)
			}
		}
	}

	donor := need(m.ContainerInspect(t.Context(), "set-network/friend", client.ContainerInspectOptions{}))(t)
	var older struct{ NetworkSettings network.EndpointSettings } // the client's types have it only by network
	if err := json.Unmarshal(donor.Raw, &older); err != nil {
		t.Fatal(err)
	}
	if usual := donor.Container.NetworkSettings.Networks["bridge"]; donor.Container.Name != "/donor" || !usual.IPAddress.IsValid() || older.NetworkSettings.IPAddress != usual.IPAddress {
		t.Errorf("the friend of set-network is %s", donor.Raw)
	}
	need(m.ContainerRemove(t.Context(), "set-network/friend", client.ContainerRemoveOptions{RemoveLinks: true}))(t)
	if links := m.inspect(t, "set-network").HostConfig.Links; len(links) > 0 {
		t.Errorf("the links %q have stayed", links)
	}
	if _, err := os.Stat(filepath.Join(donor.Container.GraphDriver.Data["MergedDir"], "bin/busybox")); err != nil {
		t.Error(err)
	}
	for _, dir := range append(need(filepath.Glob("/sys/fs/cgroup/*/"+group))(t), "/sys/fs/cgroup/"+group) {
		os.Remove(dir)
	}

	without := map[string]string{
		"ContainerIDFile": "only for clients", "Cgroup": "unused", "StorageOpt": "needs a disk with quotas: see rootfs", "DeviceRequests": "refused: see package spec",
		"BlkioWeight": "needs a scheduler of disks that knows weights", "BlkioWeightDevice": "the same", "CpuRealtimePeriod": "needs a kernel with real-time groups", "CpuRealtimeRuntime": "the same",
		"CpuCount": "Windows", "CpuPercent": "Windows", "IOMaximumIOps": "Windows", "IOMaximumBandwidth": "Windows", "KernelMemoryTCP": "gone from the kernel",
	}
	for _, name := range documentation(t).properties("HostConfig") {
		if _, ok := asked[name]; !ok && without[name] == "" {
			t.Errorf("%s is documented, and no container has it", name)
		}
	}
}

// inWords returns a value as the API has it, without what says nothing.
func inWords(t *testing.T, of any) map[string]any {
	t.Helper()
	all := map[string]any{}
	if err := json.Unmarshal(need(json.Marshal(of))(t), &all); err != nil {
		t.Fatal(err)
	}
	for name, value := range all {
		if v := reflect.ValueOf(value); !v.IsValid() || v.IsZero() && name != "Init" && name != "OomKillDisable" {
			delete(all, name)
		}
	}
	return all
}

// config makes a container with all that is not about the machine.
func (m *moby) config(t *testing.T) {
	ctx, port := t.Context(), network.MustParsePort("81/udp")
	asked := container.Config{
		Image: "busybox", Hostname: "host-a", Domainname: "domain-a", User: "me", AttachStdin: true, AttachStdout: true, AttachStderr: true, OpenStdin: true, StdinOnce: true,
		ExposedPorts: network.PortSet{port: {}}, Env: []string{"FROM=request", "A=b"}, Entrypoint: []string{"sh", "-c"}, WorkingDir: "/tmp", NetworkDisabled: true,
		Cmd:    []string{"busybox hostname; cat /proc/sys/kernel/domainname; id -u; pwd; echo $FROM$A; ls /sys/class/net; cat; trap 'exit 9' USR2; echo; echo ready; sleep 1000 & wait"},
		Labels: map[string]string{"a": "b"}, Volumes: map[string]struct{}{"/data": {}}, StopSignal: "USR2", StopTimeout: pointer(60), Shell: []string{"sh"}, OnBuild: []string{"RUN true"},
		Healthcheck: &container.HealthConfig{Test: []string{"CMD", "test", "-d", "/data"}, Interval: 10 * time.Millisecond, Timeout: time.Minute, Retries: 1000},
	}
	id := need(m.ContainerCreate(ctx, client.ContainerCreateOptions{Config: &asked, Name: "config"}))(t).ID
	given, told := inWords(t, asked), inWords(t, m.inspect(t, id).Config)
	for name, value := range given {
		if !reflect.DeepEqual(told[name], value) {
			t.Errorf("asked for %s %v, told of %v", name, value, told[name])
		}
	}
	streams := need(m.ContainerAttach(ctx, id, client.ContainerAttachOptions{Stream: true, Stdin: true, Stdout: true}))(t)
	defer streams.Close()
	healthy := m.Events(ctx, client.EventsListOptions{Filters: client.Filters{}.Add("container", id).Add("event", "health_status: healthy")})
	need(m.ContainerStart(ctx, id, client.ContainerStartOptions{}))(t)
	need(io.WriteString(streams.Conn, "typed"))(t)
	if err := streams.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-healthy.Messages:
	case err := <-healthy.Err:
		t.Fatal(err)
	}
	seen := ""
	for !strings.HasSuffix(seen, "ready\n") {
		seen += strings.TrimPrefix(frame(t, streams.Reader), "out: ")
	}
	need(m.ContainerStop(ctx, id, client.ContainerStopOptions{}))(t)
	if want := "host-a\ndomain-a\n7\n/tmp\nrequestb\nlo\ntyped\nready\n"; seen != want {
		t.Errorf("the container saw %q, want %q", seen, want)
	}
	if s := m.inspect(t, id).State; s.ExitCode != 9 {
		t.Errorf("the stop signal led to %+v", s)
	}

	for _, name := range documentation(t).properties("ContainerConfig") {
		if _, ok := given[name]; !ok && name != "Tty" && name != "ArgsEscaped" && name != "MacAddress" { // settings has terminals; Windows; before version 1.44
			t.Errorf("%s is documented, and the container has it not", name)
		}
	}
}
