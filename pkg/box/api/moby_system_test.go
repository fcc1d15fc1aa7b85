package api

import (
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/volume"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/version"
)

func (m *moby) system(t *testing.T) {
	ctx := t.Context()
	if p := need(m.Ping(ctx, client.PingOptions{}))(t); p.APIVersion != Newest || p.OSType != "linux" || p.BuilderVersion != "1" || p.SwarmStatus == nil || p.SwarmStatus.NodeState != "inactive" {
		t.Errorf("ping: %+v", p)
	}
	if code, body := m.ask(t, http.MethodGet, "/_ping"); code != http.StatusOK || body != "OK" {
		t.Errorf("ping: %d %q", code, body)
	}
	if v := need(m.ServerVersion(ctx, client.ServerVersionOptions{}))(t); v.Version != dockerVersion || v.APIVersion != Newest || v.MinAPIVersion != Oldest || len(v.Components) != 2 || v.Components[1].Version != version.Version {
		t.Errorf("version: %+v", v)
	}

	id := m.start(t, "system", "echo written > /file; echo more > /data/file; echo done; sleep 1000", func(o *client.ContainerCreateOptions) { o.HostConfig.Binds = []string{"system:/data"} })
	name := need(os.Hostname())(t)
	if i := need(m.Info(ctx, client.InfoOptions{}))(t).Info; i.Name != name || i.ContainersRunning == 0 || i.Containers < i.ContainersRunning || i.Images == 0 || i.MemTotal == 0 || i.CgroupVersion == "" {
		t.Errorf("info: %+v", i)
	}
	until(t, need(m.ContainerLogs(ctx, id, client.ContainerLogsOptions{ShowStdout: true, Follow: true}))(t), "done\n")
	used := need(m.DiskUsage(ctx, client.DiskUsageOptions{Containers: true, Images: true, Volumes: true, Verbose: true}))(t)
	if !slices.ContainsFunc(used.Containers.Items, func(c container.Summary) bool { return c.ID == id && c.SizeRw > 0 && c.SizeRootFs > c.SizeRw }) {
		t.Errorf("the disk that containers use: %+v", used.Containers)
	}
	if !slices.ContainsFunc(used.Images.Items, func(i image.Summary) bool {
		return slices.Contains(i.RepoTags, "busybox:latest") && i.Containers > 0 && i.Size > 0
	}) {
		t.Errorf("the disk that images use: %+v", used.Images)
	}
	if !slices.ContainsFunc(used.Volumes.Items, func(v volume.Volume) bool {
		return v.Name == "system" && v.UsageData.RefCount == 1 && v.UsageData.Size > 0
	}) {
		t.Errorf("the disk that volumes use: %+v", used.Volumes)
	}
	if len(used.BuildCache.Items) > 0 {
		t.Errorf("the build cache was not asked for: %+v", used.BuildCache)
	}
}
