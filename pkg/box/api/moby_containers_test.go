package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/move"
)

// create makes a container of a shell's command line. Its networks are none, if nothing else is
// said.
func (m *moby) create(t *testing.T, name, line string, change ...func(*client.ContainerCreateOptions)) (id string) {
	t.Helper()
	o := client.ContainerCreateOptions{
		Name: name, Config: &container.Config{Image: "busybox", Cmd: []string{"sh", "-c", line}}, HostConfig: &container.HostConfig{NetworkMode: "none"},
	}
	for _, set := range change {
		set(&o)
	}
	return need(m.ContainerCreate(t.Context(), o))(t).ID
}

func (m *moby) start(t *testing.T, name, line string, change ...func(*client.ContainerCreateOptions)) (id string) {
	t.Helper()
	id = m.create(t, name, line, change...)
	need(m.ContainerStart(t.Context(), id, client.ContainerStartOptions{}))(t)
	return id
}

func labelled(label string) func(*client.ContainerCreateOptions) {
	return func(o *client.ContainerCreateOptions) {
		name, value, _ := strings.Cut(label, "=")
		o.Config.Labels = map[string]string{name: value}
	}
}

func (m *moby) inspect(t *testing.T, id string) container.InspectResponse {
	t.Helper()
	return need(m.ContainerInspect(t.Context(), id, client.ContainerInspectOptions{}))(t).Container
}

// exit waits for the exit code of a container, or why there is none.
func exit(w client.ContainerWaitResult) string {
	select {
	case result := <-w.Result:
		return fmt.Sprint(result.StatusCode)
	case err := <-w.Error:
		return err.Error()
	}
}

// idle ends with 7 on TERM, and with 8 on USR1.
const idle = "trap 'exit 7' TERM; trap 'exit 8' USR1; sleep 1000 & wait"

// life takes one container through all that can become of it.
func (m *moby) life(t *testing.T) {
	ctx := t.Context()
	id, soon := m.create(t, "life", idle), 60
	for _, step := range []struct {
		name string
		err  error
		do   func() error
		want string // state and exit code
	}{
		{"start", nil, func() error { return failure(m.ContainerStart(ctx, id, client.ContainerStartOptions{})) }, "running 0"},
		{"start again", nil, func() error { return failure(m.ContainerStart(ctx, id, client.ContainerStartOptions{})) }, "running 0"},
		{"start from a checkpoint", errdefs.ErrNotImplemented, func() error {
			return failure(m.ContainerStart(ctx, id, client.ContainerStartOptions{CheckpointID: "x"}))
		}, "running 0"},
		{"pause", nil, func() error { return failure(m.ContainerPause(ctx, id, client.ContainerPauseOptions{})) }, "paused 0"},
		{"exec while paused", errdefs.ErrConflict, func() error { return failure(m.ExecCreate(ctx, id, client.ExecCreateOptions{Cmd: []string{"true"}})) }, "paused 0"},
		{"unpause", nil, func() error { return failure(m.ContainerUnpause(ctx, id, client.ContainerUnpauseOptions{})) }, "running 0"},
		{"stop", nil, func() error { return failure(m.ContainerStop(ctx, id, client.ContainerStopOptions{Timeout: &soon})) }, "exited 7"},
		{"stop again", nil, func() error { return failure(m.ContainerStop(ctx, id, client.ContainerStopOptions{})) }, "exited 7"},
		{"kill the dead", errdefs.ErrConflict, func() error { return failure(m.ContainerKill(ctx, id, client.ContainerKillOptions{})) }, "exited 7"},
		{"restart", nil, func() error { return failure(m.ContainerRestart(ctx, id, client.ContainerRestartOptions{})) }, "running 0"},
		{"stop with a signal", nil, func() error {
			return failure(m.ContainerStop(ctx, id, client.ContainerStopOptions{Signal: "USR1", Timeout: &soon}))
		}, "exited 8"},
		{"stop with none such", errdefs.ErrInvalidArgument, func() error { return failure(m.ContainerStop(ctx, id, client.ContainerStopOptions{Signal: "X"})) }, "exited 8"},
		{"start anew", nil, func() error { return failure(m.ContainerStart(ctx, id, client.ContainerStartOptions{})) }, "running 0"},
		{"remove while it runs", errdefs.ErrConflict, func() error { return failure(m.ContainerRemove(ctx, id, client.ContainerRemoveOptions{})) }, "running 0"},
		{"kill", nil, func() error { return failure(m.ContainerKill(ctx, id, client.ContainerKillOptions{})) }, "exited 137"},
		{"rename", nil, func() error {
			return failure(m.ContainerRename(ctx, id, client.ContainerRenameOptions{NewName: "death"}))
		}, "exited 137"},
	} {
		if err := step.do(); !errors.Is(err, step.err) {
			t.Errorf("%s: %v, want %v", step.name, err, step.err)
		}
		if s := m.inspect(t, id).State; fmt.Sprint(s.Status, " ", s.ExitCode) != step.want {
			t.Fatalf("%s: %s %d, want %s", step.name, s.Status, s.ExitCode, step.want)
		}
	}
	if c := m.inspect(t, "death"); c.ID != id {
		t.Errorf("death is %s, not %s", c.ID, id)
	}
	need(m.ContainerRemove(ctx, "death", client.ContainerRemoveOptions{}))(t)
	if _, err := m.ContainerInspect(ctx, id, client.ContainerInspectOptions{}); !errdefs.IsNotFound(err) {
		t.Errorf("after its removal: %v", err)
	}
}

// paused wants a busy process to stand still.
func (m *moby) paused(t *testing.T) {
	id := m.start(t, "busy", "while :; do :; done")
	need(m.ContainerPause(t.Context(), id, client.ContainerPauseOptions{}))(t)
	used := func() string {
		stat := string(need(os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.inspect(t, id).State.Pid)))(t))
		return strings.Fields(stat[strings.LastIndex(stat, ")"):])[12] // hundredths of a second in user mode
	}
	before := used()
	time.Sleep(50 * time.Millisecond)
	if after := used(); after != before {
		t.Errorf("a paused container went on: %s, then %s", before, after)
	}
	need(m.ContainerRemove(t.Context(), id, client.ContainerRemoveOptions{Force: true}))(t)
}

func (m *moby) wait(t *testing.T) {
	ctx := t.Context()
	once := func(o *client.ContainerCreateOptions) { o.HostConfig.AutoRemove = true }
	id := m.create(t, "wait", "exit 3", once)
	wait := func(c container.WaitCondition) client.ContainerWaitResult {
		return m.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: c})
	}
	if code := exit(wait(container.WaitConditionNotRunning)); code != "0" {
		t.Errorf("not yet started: %s", code)
	}
	next, removed := wait(container.WaitConditionNextExit), wait(container.WaitConditionRemoved)
	need(m.ContainerStart(ctx, id, client.ContainerStartOptions{}))(t)
	if code := exit(next); code != "3" {
		t.Errorf("the next exit: %s", code)
	}
	if code := exit(removed); code != "3" {
		t.Errorf("removed: %s", code)
	}
	if _, err := m.ContainerInspect(ctx, id, client.ContainerInspectOptions{}); !errdefs.IsNotFound(err) {
		t.Errorf("it is still there: %v", err)
	}
	if err := exit(m.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: "never"})); !strings.Contains(err, "never") && !strings.Contains(err, "No such container") {
		t.Errorf("an unknown condition: %s", err)
	}
}

func (m *moby) list(t *testing.T) {
	ctx := t.Context()
	port := network.MustParsePort("80/tcp")
	ended := m.start(t, "list-ended", "echo 1234 > /file; exit 4", labelled("list=a"))
	exit(m.ContainerWait(ctx, ended, client.ContainerWaitOptions{}))
	runs := m.start(t, "list-runs", "sleep 1000", labelled("list=b"), func(o *client.ContainerCreateOptions) {
		o.Config.ExposedPorts, o.Config.Volumes = network.PortSet{port: {}}, map[string]struct{}{"/data": {}}
		o.Config.Healthcheck = &container.HealthConfig{Test: []string{"CMD", "true"}, Interval: time.Hour}
	})
	made := m.create(t, "list-made", "true", labelled("list=c"))
	f := func(of ...string) client.Filters {
		all := client.Filters{}.Add("label", "list")
		for i := 0; i < len(of); i += 2 {
			all.Add(of[i], of[i+1])
		}
		return all
	}
	for _, test := range []struct {
		o    client.ContainerListOptions
		want string
	}{
		{client.ContainerListOptions{Filters: f()}, "runs"},
		{client.ContainerListOptions{Filters: f(), All: true}, "made runs ended"},
		{client.ContainerListOptions{Filters: f(), Limit: 2}, "made runs"},
		{client.ContainerListOptions{Filters: f("label", "list=a"), All: true}, "ended"},
		{client.ContainerListOptions{Filters: f("name", "runs|ended"), All: true}, "runs ended"},
		{client.ContainerListOptions{Filters: f("id", made[:12]), All: true}, "made"},
		{client.ContainerListOptions{Filters: f("status", "created", "status", "exited")}, "made ended"},
		{client.ContainerListOptions{Filters: f("exited", "4")}, "ended"},
		{client.ContainerListOptions{Filters: f("before", runs), All: true}, "ended"},
		{client.ContainerListOptions{Filters: f("since", ended), All: true}, "made runs"},
		{client.ContainerListOptions{Filters: f("expose", "80")}, "runs"},
		{client.ContainerListOptions{Filters: f("publish", "80")}, ""},
		{client.ContainerListOptions{Filters: f("volume", "/data")}, "runs"},
		{client.ContainerListOptions{Filters: f("network", "none"), All: true}, "made runs ended"},
		{client.ContainerListOptions{Filters: f("ancestor", "busybox"), All: true}, "made runs ended"},
		{client.ContainerListOptions{Filters: f("health", "none"), All: true}, "made ended"},
		{client.ContainerListOptions{Filters: f("is-task", "true"), All: true}, ""},
	} {
		var got []string
		for _, c := range need(m.ContainerList(ctx, test.o))(t).Items {
			got = append(got, strings.TrimPrefix(c.Names[0], "/list-"))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: %v, want %s", test.o, got, test.want)
		}
	}
	if _, err := m.ContainerList(ctx, client.ContainerListOptions{Filters: f("colour", "red")}); !errdefs.IsInvalidArgument(err) {
		t.Errorf("an unknown filter: %v", err)
	}
	sized := need(m.ContainerList(ctx, client.ContainerListOptions{Filters: f("name", "ended"), All: true, Size: true}))(t).Items[0]
	if c := need(m.ContainerInspect(ctx, ended, client.ContainerInspectOptions{Size: true}))(t).Container; sized.SizeRw == 0 || c.SizeRw == nil || *c.SizeRw != sized.SizeRw || *c.SizeRootFs != sized.SizeRootFs {
		t.Errorf("sizes: %d %d, %v %v", sized.SizeRw, sized.SizeRootFs, c.SizeRw, c.SizeRootFs)
	}

	pruned := need(m.ContainerPrune(ctx, client.ContainerPruneOptions{Filters: f()}))(t).Report
	if want := []string{ended, made}; len(pruned.ContainersDeleted) != 2 || !slices.Contains(want, pruned.ContainersDeleted[0]) || !slices.Contains(want, pruned.ContainersDeleted[1]) || pruned.SpaceReclaimed == 0 {
		t.Errorf("pruned %+v, want %v", pruned, want)
	}
}

func (m *moby) usage(t *testing.T) {
	ctx := t.Context()
	id := m.start(t, "usage", "sleep 1000", func(o *client.ContainerCreateOptions) { o.HostConfig.Memory = 64 << 20 })
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) { // a start returns just before the exec
		top := need(m.ContainerTop(ctx, id, client.ContainerTopOptions{Arguments: []string{"-o", "pid,args"}}))(t)
		sleeps := slices.ContainsFunc(top.Processes, func(p []string) bool { return strings.Contains(p[1], "sleep 1000") })
		if sleeps && slices.Equal(top.Titles, []string{"PID", "COMMAND"}) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("top: %+v", top)
		}
	}
	read := func(o client.ContainerStatsOptions, times int) (s container.StatsResponse) {
		t.Helper()
		body := need(m.ContainerStats(ctx, id, o))(t).Body
		defer body.Close()
		for lines := json.NewDecoder(body); times > 0; times-- {
			s = container.StatsResponse{}
			if err := lines.Decode(&s); err != nil {
				t.Fatal(err)
			}
		}
		return s
	}
	for name, test := range map[string]struct {
		o        client.ContainerStatsOptions
		times    int
		previous bool
	}{
		"one": {client.ContainerStatsOptions{}, 1, false}, "one with another": {client.ContainerStatsOptions{IncludePreviousSample: true}, 1, true},
		"stream": {client.ContainerStatsOptions{Stream: true}, 2, true},
	} {
		s := read(test.o, test.times)
		if s.MemoryStats.Limit != 64<<20 || s.MemoryStats.Usage == 0 || s.PidsStats.Current == 0 || s.CPUStats.CPUUsage.TotalUsage == 0 || (s.PreCPUStats.SystemUsage > 0) != test.previous {
			t.Errorf("%s: %+v", name, s)
		}
	}

	policy := container.RestartPolicy{Name: "on-failure", MaximumRetryCount: 5}
	limits := container.Resources{Memory: 32 << 20, MemorySwap: 32 << 20, CPUShares: 512}
	need(m.ContainerUpdate(ctx, id, client.ContainerUpdateOptions{Resources: &limits, RestartPolicy: &policy}))(t)
	if s := read(client.ContainerStatsOptions{}, 1); s.MemoryStats.Limit != 32<<20 {
		t.Errorf("the limit after the update: %d", s.MemoryStats.Limit)
	}
	if h := m.inspect(t, id).HostConfig; h.RestartPolicy != policy || h.CPUShares != 512 {
		t.Errorf("after the update: %+v", h)
	}
}

// send copies a container by the endpoints that are ours alone.
func (m *moby) send(t *testing.T) {
	ctx := t.Context()
	id := m.start(t, "original", "echo kept > /file")
	exit(m.ContainerWait(ctx, id, client.ContainerWaitOptions{}))
	receiver := need(m.DialHijack(ctx, "/containers/receive", "tcp", nil))(t)
	defer receiver.Close()
	sender := need(m.DialHijack(ctx, "/containers/original/send?copy=1&name=copy&to=here", "tcp", nil))(t)
	defer sender.Close()
	if err := move.Relay(sender, receiver, func(string, int64, int64) {}); err != nil {
		t.Fatal(err)
	}
	if s := need(m.ContainerStatPath(ctx, "copy", client.ContainerStatPathOptions{Path: "/file"}))(t).Stat; s.Size != 5 {
		t.Errorf("the copy's file: %+v", s)
	}
	if code, body := m.ask(t, "DELETE", "/containers/copy/send"); code != 204 { // it is not on its way
		t.Errorf("%d %s", code, body)
	}
	if code, body := m.ask(t, "POST", "/containers/entrance?group=shop"); code != 204 { // it has no containers
		t.Errorf("%d %s", code, body)
	}
	if code, body := m.ask(t, "GET", "/containers/entrance?group=shop"); code != 200 {
		t.Errorf("%d %s", code, body)
	}
	idle := need(m.ContainerInspect(ctx, "copy", client.ContainerInspectOptions{}))(t).Container.ID
	need(m.ContainerStop(ctx, idle, client.ContainerStopOptions{Timeout: new(0)}))(t)
	for _, verb := range []string{"retire", "unretire"} {
		if code, body := m.ask(t, "POST", "/containers/"+idle+"/"+verb); code != 204 {
			t.Errorf("%s: %d %s", verb, code, body)
		}
	}
}
