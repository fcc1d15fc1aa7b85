package gate

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

func TestWhatCountsAgainstAVersion(t *testing.T) {
	const name = unitPrefix + "web.service"
	baselines := [3]Baseline{{Works: map[string]bool{name: true}}, {Works: map[string]bool{name: false}}, {}}
	for state, test := range map[string]struct {
		result
		fails [3]bool // if it worked before, if it was broken before, if it is new
	}{
		"works":               {result{}, [3]bool{}},
		"broken":              {result{problem: "failed"}, [3]bool{true, false, false}},
		"broken and required": {result{problem: "failed", required: true}, [3]bool{true, false, true}},
		"broken and exempt":   {result{problem: "failed", required: true, exempt: true}, [3]bool{}},
		"young":               {result{young: true, required: true}, [3]bool{true, false, false}},
	} {
		for i, b := range baselines {
			v := b.judge(survey{name: test.result})
			if v.passed() == test.fails[i] || v.Outage {
				t.Errorf("%s, baseline %v: %+v", state, b.Works, v)
			}
		}
	}
}

func TestWhatAnOutageExcuses(t *testing.T) {
	for name, mayNeedStore := range map[string]bool{
		unitPrefix + "web.service": true, bootPrefix + "job.service": true, containerPrefix + "web": true, managedPrefix + "web": true,
		servicePrefix + "web": true, checkPrefix + "web": true, unitPrefix + multiUser: true,
		unitPrefix + "updated.service": false, systemPrefix + "x.service": false, engineName: false, "IPv4 address": false,
	} {
		b := Baseline{Works: map[string]bool{name: true, storeName: true}}
		for _, quorumLost := range []bool{false, true} {
			v := b.judge(survey{name: {problem: "failed"}, storeName: {problem: "down", outage: quorumLost}})
			if want := quorumLost && mayNeedStore; v.passed() || v.Outage != want {
				t.Errorf("%s, quorum lost %t: %+v", name, quorumLost, v)
			}
		}
	}
}

func TestWhenTheGateGivesUp(t *testing.T) {
	const timeout = 3 * time.Minute
	for rounds, want := range map[string]int{ // a minute each: a fault of the node, or an outage
		"ffffffffff": 4, "oooffffff": 4, "fffoffffff": 7, "oooooooooo": 7,
	} {
		wait, got := newPatience(0, timeout), 0
		for i, round := range rounds {
			now := time.Duration(i+1) * time.Minute
			wait = wait.after(verdict{Reason: "x", Outage: round == 'o'}, now)
			if wait.exhausted(now) {
				got = i + 1
				break
			}
		}
		if got != want {
			t.Errorf("%s: gives up after %d minutes, want %d", rounds, got, want)
		}
	}
	if wait := newPatience(0, time.Hour); wait.outageDeadline != time.Hour+maxOutageWait {
		t.Errorf("an outage adds %v", wait.outageDeadline-wait.deadline)
	}
}

func TestOnlyAVersionWithAFallbackIsOnTrial(t *testing.T) {
	all := []bootdisk.Status{bootdisk.Empty, bootdisk.Staged, bootdisk.Trial, bootdisk.Good, bootdisk.Failed}
	var found [][2]bootdisk.Status
	for _, running := range all {
		for _, other := range all {
			if onTrial(bootdisk.State{Running: bootdisk.Slot{Status: running}, Other: bootdisk.Slot{Status: other}}) {
				found = append(found, [2]bootdisk.Status{running, other})
			}
		}
	}
	if len(found) != 1 || found[0] != [2]bootdisk.Status{bootdisk.Trial, bootdisk.Good} {
		t.Errorf("on trial: %v", found)
	}
}

func TestWhatEntersABaseline(t *testing.T) {
	const unit = "web.service"
	for state, test := range map[string]struct {
		survey
		known, works, active bool
	}{
		"absent":    {survey{}, false, false, false},
		"up":        {survey{unitPrefix + unit: {problem: problem(nil)}}, true, true, true},
		"failed":    {survey{unitPrefix + unit: {problem: problem(errors.New("failed"))}}, true, false, false},
		"restarted": {survey{unitPrefix + unit: {flapping: true}}, true, false, true},
		"exempt":    {survey{unitPrefix + unit: {problem: "inactive", exempt: true}}, false, false, false},
	} {
		works, known := test.survey.works()[unitPrefix+unit]
		active := test.survey.active(unit)
		if known != test.known || works != test.works || active != test.active {
			t.Errorf("%s: known %t, works %t, active %t", state, known, works, active)
		}
	}
}

func TestWhatADrainOrAResetChangesInABaseline(t *testing.T) {
	const workload, system = unitPrefix + "web.service", unitPrefix + "sshd.service"
	both := func(works bool) map[string]bool { return map[string]bool{workload: works, system: works} }
	for _, workedBefore := range []bool{false, true} {
		b := Baseline{Works: both(false)}
		b.Restore(Baseline{Works: both(workedBefore)})
		if !maps.Equal(b.Works, map[string]bool{workload: workedBefore, system: false}) {
			t.Errorf("both worked before the drain: %t; restored: %v", workedBefore, b.Works)
		}
	}
	for final, want := range map[bool]map[string]bool{true: both(true), false: {system: true}} {
		b := Baseline{Works: both(true), Final: final}
		b.dropStale()
		if !maps.Equal(b.Works, want) {
			t.Errorf("final %t: got %v, want %v", final, b.Works, want)
		}
	}
}
