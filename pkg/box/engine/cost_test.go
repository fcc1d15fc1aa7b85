package engine_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/api"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

var fewObjects = flag.Int("objects", 20, "TestCostFollowsTheResult compares this many of each kind with ten times as many")

// work is what a call has done. The CPU time is only logged.
type work struct {
	records, reads, bytesRead, allocations int
	cpu                                    time.Duration
}

func measure(t *testing.T, containers []*engine.Container, call func()) work {
	total := func() (w work) {
		for _, c := range containers {
			w.records += c.Reads()
		}
		text, err := os.ReadFile("/proc/thread-self/io")
		require.NoError(t, err)
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %d", &w.bytesRead, new(int), &w.reads)
		require.NoError(t, err)
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		var cpu unix.Timespec
		require.NoError(t, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &cpu))
		w.allocations, w.cpu = int(memory.Mallocs), time.Duration(cpu.Nano())
		return w
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := total()
	call()
	after := total()
	return work{after.records - before.records, after.reads - before.reads, after.bytesRead - before.bytesRead, after.allocations - before.allocations, after.cpu - before.cpu}
}

// populate starts an engine with n containers, each with an image and a volume of its own.
func populate(t *testing.T, n int) (*engine.Engine, http.Handler) {
	config := enginetest.Config(t)
	require.NoError(t, unix.Mount("tmpfs", config.Root, "tmpfs", 0, "")) // for quick syncs
	t.Cleanup(func() { require.NoError(t, unix.Unmount(config.Root, unix.MNT_DETACH)) })
	e := enginetest.StartWith(t, config)
	done := e.Images.Write()
	for i := range n {
		name := fmt.Sprint("number", i)
		tag, err := image.Parse(name)
		require.NoError(t, err)
		_, err = e.Images.Compose(t.Context(), &v1.ConfigFile{Author: name}, nil, "", tag)
		require.NoError(t, err)
		_, err = e.CreateMore(name, container.CreateRequest{
			Config: &container.Config{Image: name, Cmd: []string{"true"}}, HostConfig: &container.HostConfig{Binds: []string{name + ":/data"}},
		}, engine.More{Fleeting: true})
		require.NoError(t, err)
	}
	require.NoError(t, done())
	e.Warnings() // as at a start
	return e, (&api.API{Engine: e, Registry: &registry.Client{}, Log: config.Log}).Handler()
}

func TestCostFollowsTheResult(t *testing.T) {
	const constant, linear = 1, 10
	calls := []struct {
		request string
		growth  int
	}{
		{"GET /info", linear}, // it counts the containers by state, but reads no file for any
		{"GET /containers/number1/json?size=1", constant},
		{"GET /containers/PREFIX/json", constant},
		{"GET /containers/number1/logs?stdout=1&tail=10", constant},
		{"GET /images/number1/json", constant},
		{"GET /images/number1/history", constant},
		{"GET /volumes/number1", constant},
		{"GET /networks", constant},
		{"GET /networks/bridge", constant},
		{"GET /containers/json?all=1&size=1", linear},
		{`GET /containers/json?all=1&filters={"ancestor":["number1"],"volume":["number1"]}`, linear},
		{"GET /images/json?shared-size=1", linear},
		{`GET /volumes?filters={"dangling":["true"]}`, linear},
		{"GET /system/df?type=image&type=container&type=volume", linear},
		{"POST /networks/prune", linear},
		{`POST /volumes/prune?filters={"all":["true"],"label!":["in-use"]}`, linear},
		{`POST /images/prune?filters={"dangling":["false"],"label!":["in-use"]}`, linear},
		{"POST /containers/prune", linear},
		{`POST /volumes/prune?filters={"all":["true"]}`, linear},
		{`POST /images/prune?filters={"dangling":["false"]}`, linear},
	}
	costs := func(n int) (all []work) {
		e, handler := populate(t, n)
		containers := e.List()
		for _, c := range calls {
			method, path, _ := strings.Cut(strings.Replace(c.request, "PREFIX", containers[0].Record().ID[:12], 1), " ")
			w := httptest.NewRecorder()
			all = append(all, measure(t, containers, func() { handler.ServeHTTP(w, httptest.NewRequest(method, path, nil)) }))
			require.Equal(t, http.StatusOK, w.Code, "%s: %s", c.request, w.Body)
		}
		require.Zero(t, e.Images.Count())
		return all
	}
	few, many := costs(*fewObjects), costs(10**fewObjects)
	for i, c := range calls {
		t.Logf("%s: %v, then %v", c.request, few[i], many[i])
		const slack = 2 // a quadratic call grows ten times more than a linear one
		require.LessOrEqual(t, many[i].records, slack*c.growth*few[i].records, c.request)
		require.LessOrEqual(t, many[i].reads, slack*c.growth*few[i].reads+10, c.request)
		require.LessOrEqual(t, many[i].allocations, slack*c.growth*few[i].allocations+5000, c.request) // those of other goroutines count too
	}
	require.LessOrEqual(t, many[0].reads, few[0].reads+10, "/info reads files for each object")
}

func TestLogsReadLittleMoreThanTheyShow(t *testing.T) {
	e := enginetest.Start(t)
	c := create(t, e, nil, container.HostConfig{})
	path, _, _, _ := e.Files(c.Record().ID)
	at := func(n int) time.Time { return c.Record().Created.Add(time.Duration(n) * time.Second) }
	const lines = 30000
	for file, suffix := range []string{".2", ".1", ""} {
		var text strings.Builder
		for n := file * lines / 3; n < (file+1)*lines/3; n++ {
			when, padding := at(n), ""
			switch n {
			case lines - 3:
				padding = strings.Repeat(" ", 40<<10) // longer than a block
			case lines - 5:
				when = time.Unix(0, 0)
			}
			fmt.Fprintf(&text, `{"log":"%d",%s"stream":"stdout","time":%q}`+"\n", n, padding, when.Format(time.RFC3339Nano))
		}
		require.NoError(t, os.WriteFile(path+suffix, []byte(text.String()+`{"log":"half`), 0o600))
	}
	for name, test := range map[string]struct {
		query       engine.LogQuery
		first, size int
	}{
		"no line":                {engine.LogQuery{Tail: 0}, 0, 0},
		"a few":                  {engine.LogQuery{Tail: 10}, lines - 10, 10},
		"from a rotated file":    {engine.LogQuery{Tail: lines/3 + 1}, 2*lines/3 - 1, lines/3 + 1},
		"more than there are":    {engine.LogQuery{Tail: 2 * lines}, 0, lines},
		"since, and a bad clock": {engine.LogQuery{Tail: -1, Since: at(lines - 10)}, lines - 10, 9},
		"until":                  {engine.LogQuery{Tail: 3, Since: at(1), Until: at(lines - 20)}, lines - 22, 3},
	} {
		var shown []string
		done := measure(t, nil, func() {
			require.NoError(t, e.Logs(t.Context(), c, test.query, func(line engine.Line) error {
				shown = append(shown, line.Log)
				return nil
			}))
		})
		require.Len(t, shown, test.size, name)
		if test.size > 0 {
			require.Equal(t, fmt.Sprint(test.first), shown[0], name)
		}
		require.Less(t, done.bytesRead, 256<<10+200*test.size, name)
	}
}
