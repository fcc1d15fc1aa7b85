package workload

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
)

func TestJudge(t *testing.T) {
	const (
		always, threeTries, never = `{"Name":"always"}`, `{"Name":"on-failure","MaximumRetryCount":3}`, `{"Name":"no"}`
		group, declared           = `"io.corebox.group":"shop"`, `"io.corebox.service.port":"80"`
	)
	exited := func(code int) string { return fmt.Sprintf(`{"Status":"exited","ExitCode":%d}`, code) }
	for name, c := range map[string]struct{ state, policy, labels, want string }{
		"running":                  {`{"Running":true}`, always, group, ""},
		"stopped by hand":          {exited(1), always, "", ""},
		"a one-off that failed":    {exited(1), never, "", ""},
		"a service that crashed":   {exited(1), never, declared, "it has exited with 1"},
		"a service that's stopped": {exited(143), never, declared, ""},
		"out of memory":            {`{"Status":"exited","ExitCode":137,"OOMKilled":true}`, never, declared, "it has exited with 137"},
		"out of retries":           {exited(2), threeTries, "", "it has exited with 2"},
		"cannot start":             {`{"Status":"exited","ExitCode":128,"Error":"port is in use"}`, always, "", "it cannot start"},
		"unhealthy":                {`{"Running":true,"Health":{"Status":"unhealthy"}}`, always, "", "it fails its health check"},
		"a group's, stopped":       {exited(0), always, group, "it has exited with 0"},
		"a migration":              {exited(0), never, group + `,"io.corebox.group.completes":"true"`, ""},
		"a migration that failed":  {exited(1), never, group + `,"io.corebox.group.completes":"true"`, "it has exited with 1"},
		"a standby":                {exited(137), never, group + `,"io.corebox.lock":"worker"`, ""},
	} {
		var inspected container.InspectResponse
		text := fmt.Sprintf(`{"RestartCount":3,"State":%s,"HostConfig":{"RestartPolicy":%s},"Config":{"Labels":{%s}}}`, c.state, c.policy, c.labels)
		if err := json.Unmarshal([]byte(text), &inspected); err != nil {
			t.Fatal(err)
		}
		if got := judge(inspected, false); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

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
