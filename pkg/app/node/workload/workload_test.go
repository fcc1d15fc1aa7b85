package workload

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

func TestCrashLoops(t *testing.T) {
	// A digit is the count of restarts at one look, every 10 s. An L says that it loops then.
	for counts, want := range map[string]string{
		"0001111111":        "----------",
		"0055555":           "--LL---",
		"9999":              "----",
		"01122334455555555": "-----LLLLLLLLLL--",
		"0550000":           "-LL----",
	} {
		var h history
		got := ""
		for i, digit := range counts {
			now := time.Unix(int64(10*i), 0)
			h = h.observe(int(digit-'0'), now)
			got += map[bool]string{true: "L", false: "-"}[h.loops(false, now)]
		}
		if got != want {
			t.Errorf("%s: %s, want %s", counts, got, want)
		}
	}
	if now := time.Now(); !(history{}).observe(9, now).loops(true, now) {
		t.Error("a loop that began before noded did is missed")
	}
}

func TestNames(t *testing.T) {
	compose := func(project, service string, number int) container.Summary {
		return container.Summary{Names: []string{fmt.Sprintf("/%s-%s-%d", project, service, number)}, Labels: map[string]string{projectLabel: project, serviceLabel: service}}
	}
	all := []container.Summary{{Names: []string{"/systemd-worker"}}, compose("shop", "web", 2), compose("shop", "web", 1), compose("shop", "db", 1), compose("blog", "db", 1)}
	for name, want := range map[string]string{
		"worker": "systemd-worker <nil>", "web": "shop-web-1 shop-web-2 <nil>", "shop-web-2": "shop-web-2 <nil>", "blog/db": "blog-db-1 <nil>",
		"shop-db": "shop-db-1 <nil>", "db": `"db" is ambiguous: use blog/db or shop/db`, "shop": "<nil>",
	} {
		found, err := choose(all, name)
		got := ""
		for _, c := range found {
			got += nameOf(c) + " "
		}
		got += fmt.Sprint(err)
		if got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	units := map[string]string{"a.service": follows + "systemd-%N\n", "b.service": follows + "named\n", "c@*.service": follows + "systemd-%p_%i\n"}
	for container, want := range map[string]string{"systemd-a": "a.service", "named": "b.service", "systemd-c_1": "c@1.service", "name": ""} {
		if got := ownerOf(container, units); got != want {
			t.Errorf("the owner of %s is %q, want %q", container, got, want)
		}
	}
}

func TestALoopEndsSoonAfterItsCause(t *testing.T) {
	for run, backOff := range map[time.Duration]time.Duration{time.Second: time.Minute, 9 * time.Second: time.Minute, time.Minute: 0} {
		w, started := NewWatch(Node{Root: local.Root(t.TempDir())}), time.Unix(1000, 0)
		loops := func(id string, restarts int, up time.Duration) bool {
			state := &container.State{Running: true, StartedAt: started.Format(time.RFC3339), FinishedAt: started.Add(-backOff).Format(time.RFC3339)}
			facts := condition.Facts{Containers: []container.InspectResponse{{ID: id, Name: "/web", RestartCount: restarts, State: state}}}
			return len(w.findLoops(nil, facts, started.Add(up))) > 0
		}
		for restarts := range 6 {
			started = started.Add(run + backOff)
			require.Equal(t, restarts >= loopRestarts, loops("old", restarts, 0))
			require.Equal(t, restarts >= loopRestarts, loops("old", restarts, run), "it flaps")
		}
		require.False(t, loops("old", 5, recovery+2*run))
		require.False(t, loops("new", 0, 0))
	}
}
