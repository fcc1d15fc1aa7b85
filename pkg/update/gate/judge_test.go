package gate

import (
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
