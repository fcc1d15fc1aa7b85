package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestHowLongEachSignOfWorkCounts(t *testing.T) {
	const timeout, step = 5 * time.Minute, 5 * time.Second
	idle := state.Activity{CPU: step / 20, Bytes: 100 << 10}
	for name, test := range map[string]struct {
		sample func(n int) Sample
		lasts  time.Duration
	}{
		"idle":            {func(int) Sample { return Sample{Activity: idle, Stamp: "same"} }, timeout},
		"a waiting loop":  {func(n int) Sample { return Sample{Output: fmt.Sprintf("12:%d waiting for db\n", n)} }, timeout + step},
		"an endless loop": {func(int) Sample { return Sample{Activity: state.Activity{CPU: step}} }, 4 * timeout},
		"new lines":       {func(n int) Sample { return Sample{Output: fmt.Sprintf("table %c\n", 0x4e00+n)} }, 12 * timeout},
		"a few writes":    {func(n int) Sample { return Sample{Stamp: fmt.Sprint(n)} }, 12 * timeout},
		"a start period":  {func(int) Sample { return Sample{IsStarting: true} }, 12 * timeout},
		"the disk":        {func(int) Sample { return Sample{Activity: state.Activity{Bytes: 10 << 20}} }, project.LongestTransaction},
		"the CPU, writes": {func(n int) Sample { return Sample{Activity: state.Activity{CPU: step}, Stamp: fmt.Sprint(n)} }, project.LongestTransaction},
		"work that ends":  {func(n int) Sample { return Sample{Stamp: fmt.Sprint(min(n, 120))} }, 120*step + timeout},
	} {
		p := Progress{Timeout: timeout, Began: time.Unix(1e9, 0)}
		for n := 1; !p.Began.Add(time.Duration(n) * step).After(p.Deadline()); n++ {
			s := test.sample(n)
			s.At = p.Began.Add(time.Duration(n) * step)
			require.False(t, p.IsDue(s.At.Add(-time.Second)), name)
			require.True(t, p.IsDue(s.At), name)
			p.Note(s)
		}
		require.Equal(t, test.lasts, p.Deadline().Sub(p.Began), name)
	}
}

func TestWhichLacksAreFinal(t *testing.T) {
	began := time.Unix(1e9, 0)
	request := spec.Request{Services: []spec.Service{
		{Service: &project.Service{Name: "db", Data: []string{"rows"}}}, {Service: &project.Service{Name: "app"}}, {Service: &project.Service{Name: "front"}},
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
