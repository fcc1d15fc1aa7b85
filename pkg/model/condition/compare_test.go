package condition

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
)

const (
	always, threeTries, never = `{"Name":"always"}`, `{"Name":"on-failure","MaximumRetryCount":3}`, `{"Name":"no"}`
	ofWeb, declared           = `"io.corebox.group":"shop","com.docker.compose.service":"web"`, `"io.corebox.service.port":"80"`
	running, created          = `{"Status":"running","Running":true}`, `{"Status":"created"}`
	unhealthy                 = `{"Status":"running","Running":true,"Health":{"Status":"unhealthy"}}`
	refused                   = `{"Status":"exited","ExitCode":128,"Error":"port is in use"}`
)

func exited(code int) string { return fmt.Sprintf(`{"Status":"exited","ExitCode":%d}`, code) }

func factsOf(t *testing.T, state, policy, labels string) Facts {
	facts := Facts{Networks: map[string]string{"lan": "1", "other": "2"}}
	if state == "" {
		return facts
	}
	var c container.InspectResponse
	const form = `{"Id":"c","RestartCount":3,"State":%s,"HostConfig":{"RestartPolicy":%s},"Config":{"Labels":{%s}},"NetworkSettings":{"Networks":{"lan":{"NetworkID":"1"}}}}`
	require.NoError(t, json.Unmarshal(fmt.Appendf(nil, form, state, policy, labels), &c))
	facts.Containers = append(facts.Containers, c)
	return facts
}

func summary(findings []Finding) (text string) {
	for _, f := range findings {
		text += []string{"pending", "missing", "ended", "failing"}[f.Kind] + ": " + f.Problem
	}
	return text
}

func TestAServiceOfAGroup(t *testing.T) {
	standby := Want{Lock: "web", StandsBy: true}
	for name, c := range map[string]struct {
		want         Want
		state, found string
	}{
		"running":                   {Want{Networks: []string{"lan"}}, running, ""},
		"removed":                   {Want{}, "", "missing: has no container"},
		"one of two":                {Want{Scale: 2}, running, "missing: has 1 of its 2 containers"},
		"never started":             {Want{}, created, "missing: has not started"},
		"refused":                   {Want{}, refused, "missing: cannot start"},
		"disconnected":              {Want{Networks: []string{"other"}}, running, "missing: is not on its network other"},
		"stopped":                   {Want{Networks: []string{"other"}}, exited(0), "ended: has exited with code 0"},
		"paused":                    {Want{}, `{"Status":"paused","Running":true}`, "failing: is paused"},
		"unhealthy":                 {Want{}, unhealthy, "failing: is unhealthy"},
		"starting":                  {Want{}, `{"Status":"running","Health":{"Status":"starting"}}`, "pending: has not passed its health check"},
		"restarting":                {Want{}, `{"Status":"restarting"}`, "pending: keeps restarting"},
		"a job":                     {Want{MayEnd: true}, exited(0), ""},
		"a job that failed":         {Want{MayEnd: true}, exited(1), "ended: has exited with code 1"},
		"a pruned job":              {Want{MayEnd: true, HasCompleted: true}, "", ""},
		"a pruned migration":        {Want{Once: true}, "", ""},
		"removed, without a secret": {Want{LacksSecret: "key"}, "", "ended: lacks the secret key"},
		"running, without a secret": {Want{LacksSecret: "key"}, running, ""},
		"booted, without a secret":  {Want{LacksSecret: "key"}, exited(137), "ended: lacks the secret key"},
		"its data goes back":        {Want{IsHalted: true}, "", "pending: is stopped while the data of a failed upgrade goes back"},
		"its data cannot go back":   {Want{IsHalted: true, WhyStuck: "503"}, exited(0), "ended: is stopped, because the node cannot put the data back after a failed upgrade: 503"},
		"beside such data":          {Want{IsHalted: true, WhyStuck: "503"}, running, ""},
		"a standby":                 {standby, exited(137), ""},
		"a pruned standby":          {standby, "", "missing: has no container"},
		"a standby's network":       {Want{Lock: "web", StandsBy: true, Networks: []string{"gone"}}, created, "missing: is not on its network gone"},
		"a holder before its start": {Want{Lock: "web"}, created, "ended: has not started"},
	} {
		c.want.Group, c.want.Service, c.want.Scale = "shop", "web", max(c.want.Scale, 1)
		require.Equal(t, c.found, summary(Compare([]Want{c.want}, factsOf(t, c.state, never, ofWeb))), name)
	}
}

func TestAStoppedServiceIsLeftAlone(t *testing.T) {
	w := Want{Group: "shop", Service: "web", Scale: 1, MayEnd: true, Stopped: []string{"1"}}
	facts := factsOf(t, exited(0), threeTries, ofWeb+`,"com.docker.compose.container-number":"1"`)
	require.Equal(t, "ended: has exited with code 0, after somebody stopped it", summary(w.Compare(facts)))
	require.Contains(t, summary(w.Compare(Facts{})), "ended: was stopped and then removed")
	w.IsClosed = true
	require.Equal(t, "pending: is stopped until the upgrade has ended", summary(w.Compare(facts)))
}

func TestAContainerOfNoGroup(t *testing.T) {
	for name, c := range map[string]struct{ state, policy, labels, found string }{
		"stopped by hand":          {exited(1), always, "", ""},
		"a one-off that failed":    {exited(1), never, "", ""},
		"a service that crashed":   {exited(1), never, declared, "ended: has exited with code 1"},
		"a service that's stopped": {exited(143), never, declared, ""},
		"out of memory":            {`{"Status":"exited","ExitCode":137,"OOMKilled":true}`, never, declared, "ended: has exited with code 137, and one of its processes had run out of memory"},
		"out of retries":           {exited(2), threeTries, "", "ended: has exited with code 2"},
		"cannot start":             {refused, always, "", "ended: cannot start"},
		"unhealthy":                {unhealthy, always, "", "failing: is unhealthy"},
		"no longer assigned":       {running, always, ofWeb, "missing: runs, but its group no longer wants it on this node"},
		"a standby":                {exited(1), never, declared + `,"io.corebox.lock":"worker"`, ""},
	} {
		require.Equal(t, c.found, summary(Compare(nil, factsOf(t, c.state, c.policy, c.labels))), name)
	}
}

func TestAFindingLacksTheOutputOfAHealthCheck(t *testing.T) {
	for code, want := range map[int]string{7: " (exit code 7)", -1: " (the check has timed out, or cannot run)"} {
		for _, status := range []string{"starting", "unhealthy"} {
			state := fmt.Sprintf(`{"Status":"running","Running":true,"Health":{"Status":%q,"Log":[{"ExitCode":%d,"Output":"hunter2"}]}}`, status, code)
			found := Compare([]Want{{Group: "shop", Service: "web", Scale: 1}}, factsOf(t, state, never, ofWeb))
			require.Equal(t, want, found[0].Detail)
			require.NotContains(t, fmt.Sprint(found), "hunter2")
		}
	}
}
