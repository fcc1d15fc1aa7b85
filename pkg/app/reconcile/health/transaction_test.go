package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichLacksAreFinal(t *testing.T) {
	began := time.Unix(1e9, 0)
	request := spec.Request{Services: []spec.Service{
		{Service: &project.Service{Name: "db", Data: []string{"rows"}}}, {Service: &project.Service{Name: "app"}, Changed: true}, {Service: &project.Service{Name: "front"}},
	}}
	lack := func(service string, status project.Status) Lack {
		return Lack{Finding: condition.Finding{Want: condition.Want{Service: service}, Problem: "lacks"}, Status: status, IsVisit: status != 0}
	}
	var v Verdict
	look := func(seconds, crashes int, lacks ...Lack) condition.Finding {
		now := began.Add(time.Duration(seconds) * time.Second)
		return v.Of(state.Status{Now: now, Containers: state.Containers{{Service: "app", Restarts: crashes}}}, lacks)
	}

	v = Verdict{Request: request, Progress: &Progress{}}
	require.Zero(t, look(0, 0))
	require.False(t, look(0, 3, lack("front", 502), lack("app", 0)).Final)
	require.Equal(t, "service app has crashed 5 times", Sentence(look(5, 5, lack("front", 502), lack("app", 0))))

	v = Verdict{Request: request, Progress: &Progress{}}
	looping := lack("app", 0)
	looping.Final = true // by the engine's count
	require.False(t, look(0, 1, looping, lack("db", 0)).Final)
	require.False(t, look(100, 9, looping, lack("db", 0)).Final, "it waits for its database")
	require.False(t, look(110, 11, looping).Final)
	require.True(t, look(120, 12, looping).Final)

	v = Verdict{Request: request, Progress: &Progress{}}
	require.False(t, look(0, 0, lack("app", 503)).Final)
	require.False(t, look(100, 0, lack("app", 503)).Final, "it says that it is not ready")
	require.False(t, look(101, 0, lack("app", 500)).Final)
	v.Progress.busyAt = began.Add(130 * time.Second)
	require.False(t, look(135, 0, lack("app", 500)).Final, "something works on the data")
	require.False(t, look(170, 0, lack("app", 500), lack("db", 0)).Final)
	require.False(t, look(171, 0, lack("app", 500)).Final)
	require.True(t, look(201, 0, lack("app", 500)).Final)
}

func TestACrashingClientDoesNotEndAMigrationThatWorks(t *testing.T) {
	began := time.Unix(1e9, 0)
	lack := func(service string) Lack {
		return Lack{Finding: condition.Finding{Want: condition.Want{Service: service}, Problem: "lacks"}}
	}
	unready := lack("web")
	unready.Status, unready.IsVisit = 503, true
	for name, test := range map[string]struct {
		web                       Lack
		webCrashes                int
		webLoops, works, isOld    bool
		workerCrashes, firstFinal int // in each 10 seconds, and the second of the verdict
	}{
		"it has no port yet":                 {web: lack("web"), works: true, workerCrashes: 3},
		"it says that it is not ready":       {web: unready, works: true, workerCrashes: 3},
		"it has crashed for want of its db":  {web: lack("web"), webCrashes: 4, works: true, workerCrashes: 3},
		"the client has crashed months ago":  {web: lack("web"), isOld: true},
		"it does nothing":                    {web: lack("web"), workerCrashes: 3, firstFinal: 20},
		"it keeps crashing in its migration": {web: lack("web"), webCrashes: 4, webLoops: true, works: true, workerCrashes: 3, firstFinal: 20},
	} {
		v := Verdict{Progress: &Progress{Transaction: project.Transaction{Timeout: time.Minute}, Began: began}, Request: spec.Request{Services: []spec.Service{
			{Service: &project.Service{Name: "web"}, Changed: true}, {Service: &project.Service{Name: "worker"}, Changed: !test.isOld},
		}}}
		firstFinal := 0
		for second := 10; second < 300 && firstFinal == 0; second += 10 {
			now := began.Add(time.Duration(second) * time.Second)
			if test.works {
				v.Progress.Note(Sample{At: now, All: state.Activity{Bytes: 100 << 20}})
			}
			web := &state.Container{Service: "web", Restarts: test.webCrashes, Condition: condition.Starting, StartedAt: began}
			if test.webLoops {
				web.StartedAt = now
			}
			worker := &state.Container{Service: "worker", Restarts: 5 + second/10*test.workerCrashes, StartedAt: now}
			if v.Of(state.Status{Now: now, Containers: state.Containers{web, worker}}, []Lack{test.web, lack("worker")}).Final {
				firstFinal = second
			}
		}
		require.Equal(t, test.firstFinal, firstFinal, name)
	}
}

func TestAServerThatStillSavesIsNotKilled(t *testing.T) {
	before := state.Activity{CPU: time.Hour, Bytes: 1 << 30}
	require.False(t, IsSaving(before, state.Activity{CPU: before.CPU + time.Millisecond, Bytes: before.Bytes + 4096}, time.Second))
	require.True(t, IsSaving(before, state.Activity{CPU: before.CPU + time.Second/2, Bytes: before.Bytes}, time.Second))
	require.True(t, IsSaving(before, state.Activity{CPU: before.CPU, Bytes: before.Bytes + 10<<20}, time.Second))
}

func TestTheFirstCrashIsShownUnlessTheLastOutputHasIt(t *testing.T) {
	trial := state.TrialRecord{Crashes: []state.Crash{{Service: "web", Output: "no column tagg\n"}}}
	require.Regexp(t, `(?s)first crash.*no column tagg.*last restart.*tag exists`, WithFirstCrash(trial, "web", "tag exists\n"))
	require.Equal(t, "no column tagg\nagain\n", WithFirstCrash(trial, "web", "no column tagg\nagain\n"))
	require.Equal(t, "other\n", WithFirstCrash(trial, "db", "other\n"))
}
