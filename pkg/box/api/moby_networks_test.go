package api

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

// networks puts a container on one while it runs, and takes it away.
func (m *moby) networks(t *testing.T) {
	ctx := t.Context()
	ipam := network.IPAM{Driver: "default", Config: []network.IPAMConfig{{Subnet: netip.MustParsePrefix("10.77.1.0/24"), Gateway: netip.MustParseAddr("10.77.1.1")}}}
	id := need(m.NetworkCreate(ctx, "net-a", client.NetworkCreateOptions{Internal: true, Labels: map[string]string{"net": "a"}, IPAM: &ipam}))(t).ID
	need(m.NetworkCreate(ctx, "net-b", client.NetworkCreateOptions{Labels: map[string]string{"net": "b"}}))(t)
	if _, err := m.NetworkCreate(ctx, "net-a", client.NetworkCreateOptions{}); !errdefs.IsConflict(err) {
		t.Errorf("a name twice: %v", err)
	}

	yes, no := true, false
	for _, test := range []struct {
		o    client.NetworkCreateOptions
		kind func(error) bool
	}{
		{client.NetworkCreateOptions{Driver: "overlay"}, errdefs.IsPermissionDenied}, {client.NetworkCreateOptions{Scope: "swarm"}, errdefs.IsPermissionDenied},
		{client.NetworkCreateOptions{Driver: "magic"}, errdefs.IsNotFound}, {client.NetworkCreateOptions{ConfigFrom: "bridge"}, errdefs.IsInvalidArgument},
		{client.NetworkCreateOptions{EnableIPv4: &no}, errdefs.IsInvalidArgument},
	} {
		if _, err := m.NetworkCreate(ctx, "net-x", test.o); err == nil || !test.kind(err) {
			t.Errorf("network %+v: %v", test.o, err)
		}
	}
	need(m.NetworkCreate(ctx, "six", client.NetworkCreateOptions{EnableIPv4: &no, EnableIPv6: &yes}))(t)
	six := m.start(t, "six-box", "sleep 1000", func(o *client.ContainerCreateOptions) { o.HostConfig.NetworkMode = "six" })
	if s := m.inspect(t, six).NetworkSettings.Networks["six"]; s.IPAddress.IsValid() || !s.GlobalIPv6Address.IsValid() {
		t.Errorf("with IPv6 alone: %+v", s)
	}

	box := m.start(t, "net-box", "sleep 1000", func(o *client.ContainerCreateOptions) { o.HostConfig.NetworkMode = "net-b" })
	address := netip.MustParseAddr("10.77.1.9")
	need(m.NetworkConnect(ctx, "net-a", client.NetworkConnectOptions{Container: box, EndpointConfig: &network.EndpointSettings{
		Aliases: []string{"other"}, IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: address},
	}}))(t)
	if s := m.inspect(t, box).NetworkSettings.Networks["net-a"]; s == nil || s.IPAddress != address || s.NetworkID != id {
		t.Errorf("the container's end: %+v", s)
	}
	if inside := m.run(t, box, "busybox ip address; busybox ping -c 1 other"); !strings.Contains(inside, "inet 10.77.1.9/24") || !strings.Contains(inside, "1 packets received") {
		t.Errorf("the container sees %s", inside)
	}
	about := need(m.NetworkInspect(ctx, "net-a", client.NetworkInspectOptions{}))(t).Network
	if about.ID != id || !about.Internal || about.Containers[box].IPv4Address.Addr() != address || len(about.IPAM.Config) != 1 || about.IPAM.Config[0].Subnet != ipam.Config[0].Subnet {
		t.Errorf("the network: %+v", about)
	}
	if _, err := m.NetworkRemove(ctx, "net-a", client.NetworkRemoveOptions{}); !errdefs.IsPermissionDenied(err) {
		t.Errorf("a network in use was removed: %v", err)
	}
	need(m.NetworkDisconnect(ctx, "net-a", client.NetworkDisconnectOptions{Container: box}))(t)
	if inside := m.run(t, box, "busybox ip address"); strings.Contains(inside, "10.77.1.9") {
		t.Errorf("after it was taken away, the container sees %s", inside)
	}

	for _, test := range []struct{ name, value, want string }{
		{"name", "net-", "net-a net-b"}, {"label", "net=b", "net-b"}, {"id", id[:10], "net-a"}, {"driver", "null", "none"}, {"driver", "host", "host"},
		{"type", "builtin", "bridge host none"}, {"scope", "swarm", ""}, {"dangling", "true", "net-a"},
	} {
		f := client.Filters{}.Add(test.name, test.value)
		if test.name == "dangling" {
			f.Add("label", "net")
		}
		var got []string
		for _, n := range need(m.NetworkList(ctx, client.NetworkListOptions{Filters: f}))(t).Items {
			got = append(got, n.Name)
		}
		if slices.Sort(got); strings.Join(got, " ") != test.want {
			t.Errorf("networks with %s=%s: %v, want %s", test.name, test.value, got, test.want)
		}
	}
	if pruned := need(m.NetworkPrune(ctx, client.NetworkPruneOptions{Filters: client.Filters{}.Add("label", "net")}))(t).Report; !slices.Equal(pruned.NetworksDeleted, []string{"net-a"}) {
		t.Errorf("pruned %v", pruned.NetworksDeleted)
	}
	need(m.ContainerRemove(ctx, box, client.ContainerRemoveOptions{Force: true}))(t)
	need(m.NetworkRemove(ctx, "net-b", client.NetworkRemoveOptions{}))(t)
	if _, err := m.NetworkInspect(ctx, "net-b", client.NetworkInspectOptions{}); !errdefs.IsNotFound(err) {
		t.Errorf("after its removal: %v", err)
	}
}

// run returns what a command line prints in a running container.
func (m *moby) run(t *testing.T, id, line string) string {
	t.Helper()
	x := need(m.ExecCreate(t.Context(), id, client.ExecCreateOptions{Cmd: []string{"sh", "-c", line}, AttachStdout: true, AttachStderr: true}))(t).ID
	streams := need(m.ExecAttach(t.Context(), x, client.ExecAttachOptions{}))(t)
	defer streams.Close()
	return apart(t, streams.Reader)
}

func (m *moby) volumes(t *testing.T) {
	ctx := t.Context()
	label := func(value string) map[string]string { return map[string]string{"vol": value} }
	made := need(m.VolumeCreate(ctx, client.VolumeCreateOptions{Name: "vol-a", Labels: label("a")}))(t).Volume
	need(m.VolumeCreate(ctx, client.VolumeCreateOptions{Name: "vol-memory", Labels: label("memory"), DriverOpts: map[string]string{"type": "tmpfs", "device": "tmpfs", "o": "size=1m"}}))(t)
	if _, err := m.VolumeCreate(ctx, client.VolumeCreateOptions{Driver: "cloud"}); !errdefs.IsNotFound(err) {
		t.Errorf("a driver that is not there: %v", err)
	}
	user := m.start(t, "vol-user", "echo kept > /a/file; busybox df /m; sleep 1000", func(o *client.ContainerCreateOptions) {
		o.HostConfig.Binds = []string{"vol-a:/a", "vol-memory:/m"}
		o.HostConfig.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "vol-b", Target: "/b", VolumeOptions: &mount.VolumeOptions{
			Labels: label("b"), DriverConfig: &mount.Driver{Name: "local", Options: map[string]string{"type": "tmpfs", "device": "tmpfs", "o": "size=2m"}},
		}}}
	})
	if seen := m.run(t, user, "busybox df -m /m /b"); !strings.Contains(seen, " 1 ") || !strings.Contains(seen, " 2 ") {
		t.Errorf("the volumes of 1 and 2 MiB are %s", seen)
	}
	for _, test := range []struct{ name, value, want string }{
		{"name", "vol-", "vol-a vol-b vol-memory"}, {"label", "vol=b", "vol-b"}, {"dangling", "true", ""}, {"dangling", "false", "vol-a vol-b vol-memory"}, {"driver", "cloud", ""},
	} {
		var got []string
		for _, v := range need(m.VolumeList(ctx, client.VolumeListOptions{Filters: client.Filters{}.Add("label", "vol").Add(test.name, test.value)}))(t).Items {
			got = append(got, v.Name)
		}
		if slices.Sort(got); strings.Join(got, " ") != test.want {
			t.Errorf("volumes with %s=%s: %v, want %s", test.name, test.value, got, test.want)
		}
	}
	if _, err := m.VolumeRemove(ctx, "vol-a", client.VolumeRemoveOptions{Force: true}); !errdefs.IsConflict(err) {
		t.Errorf("a volume in use was removed: %v", err)
	}
	need(m.ContainerRemove(ctx, user, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true}))(t)
	if v := need(m.VolumeInspect(ctx, "vol-a", client.VolumeInspectOptions{}))(t).Volume; v.Mountpoint != made.Mountpoint || v.Labels["vol"] != "a" {
		t.Errorf("%+v became %+v", made, v)
	}
	need(m.VolumeRemove(ctx, "vol-memory", client.VolumeRemoveOptions{}))(t)
	if _, err := m.VolumeInspect(ctx, "vol-memory", client.VolumeInspectOptions{}); !errdefs.IsNotFound(err) {
		t.Errorf("after its removal: %v", err)
	}
	pruned := need(m.VolumePrune(ctx, client.VolumePruneOptions{All: true, Filters: client.Filters{}.Add("label", "vol")}))(t).Report
	if slices.Sort(pruned.VolumesDeleted); !slices.Equal(pruned.VolumesDeleted, []string{"vol-a"}) || pruned.SpaceReclaimed == 0 {
		t.Errorf("pruned %+v", pruned)
	}
	need(m.VolumeRemove(ctx, "vol-b", client.VolumeRemoveOptions{}))(t) // a prune spares volumes with options
}
