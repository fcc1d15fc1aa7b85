package notify

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A story is that of one node, with the default delay.
type story struct {
	tracker   tracker
	sent      record
	groups    []rollout.Status
	others    []finding.Finding
	typed     []finding.Finding // if not nil, the node publishes these
	rebooting bool
}

func newStory() *story { return &story{tracker: tracker{}} }

// publishing returns the status of a node with some problems, each as "TOPIC: CAUSE".
func publishing(problems []string) *registry.Status {
	status := &registry.Status{Compose: project.OwnAbility, Problems: problems}
	for _, line := range problems {
		topic, cause, _ := strings.Cut(line, ": ")
		f := finding.New(topic, cause)
		if f.Kind == finding.Health {
			f.Checks = strings.Split(cause, ", ")
		}
		status.Findings = append(status.Findings, f)
	}
	return status
}

// report is pass for a node that publishes one finding.
func (s *story) report(d time.Duration, f finding.Finding) []string {
	s.typed = []finding.Finding{f}
	defer func() { s.typed = nil }()
	return s.pass(d)
}

// pass returns the messages of a time in which the node has some problems, or is "down".
func (s *story) pass(d time.Duration, problems ...string) (messages []string) {
	n := overview.Node{Entry: registry.Entry{Node: registry.Node{Name: "n"}, Status: publishing(problems)}}
	if strings.Join(problems, "") == "down" {
		n.Health, n.Status = overview.Down, nil
	}
	if s.typed != nil {
		n.Status = &registry.Status{Compose: project.BaseAbility, Findings: s.typed}
	}
	cluster := overview.Cluster{Nodes: []overview.Node{n}, Store: overview.Store{Quorum: true}}
	for range d / maxInterval {
		v := newView(cluster, s.groups, map[string]bool{"n": s.rebooting})
		for _, p := range s.others {
			v.all = append(v.all, p)
			if p.Severity != finding.Pending {
				v.findings[p.ID()] = sighting{Finding: p}
			}
		}
		v.mergeFailedImages(s.sent)
		s.tracker.observe(v, s.sent, maxInterval, notifyconf.DefaultDelay)
		text, due := s.tracker.due(v, s.sent, notifyconf.DefaultDelay).message()
		s.sent = s.tracker.after(s.sent, due)
		if !due.isEmpty() {
			messages = append(messages, text)
		}
	}
	return messages
}

func TestOneCauseIsOneMessageAndItsEndAnother(t *testing.T) {
	s := newStory()
	require.Empty(t, s.pass(time.Minute, "brief: x"))
	require.Empty(t, s.pass(40*time.Second, "service web: refused"))
	require.Len(t, s.pass(80*time.Second, "service web: refused", "workload web: loops"), 1)
	require.Empty(t, s.pass(24*time.Hour, "service web: another text", "workload web: loops"))
	require.Empty(t, s.pass(40*time.Second, "workload web: loops"))
	require.Equal(t, []string{"RESOLVED n: service web\nRESOLVED n: workload web"}, s.pass(3*time.Hour))
	require.Empty(t, s.sent)
	require.Empty(t, s.tracker)
}

func TestADeadNodeResolvesNothing(t *testing.T) {
	s := newStory()
	require.Len(t, s.pass(time.Hour, overview.HealthTopic+": a"), 1)
	require.Len(t, s.pass(time.Hour, overview.HealthTopic+": a, b"), 1)
	require.Equal(t, []string{"PROBLEM n: down: it is off, or cut off from the store\nNext, on your workstation: nodectl nodes"}, s.pass(time.Hour, "down"))
	require.Empty(t, s.pass(maxInterval))
	require.Equal(t, []string{"RESOLVED n: down"}, s.pass(time.Hour, overview.HealthTopic+": a, b"))
}

func TestPlannedWorkIsExcusedForAWhile(t *testing.T) {
	reboot, deploy := newStory(), newStory()
	reboot.rebooting = true
	reboot.groups = []rollout.Status{{Name: "shop", Problem: "no live node", Members: []rollout.Member{{Node: "n"}}}}
	deploy.groups = []rollout.Status{{Name: "shop", Members: []rollout.Member{{Node: "n", Standing: rollout.Applying}}}}
	for problem, s := range map[string]*story{"down": reboot, "service web: refused": deploy} {
		require.Empty(t, s.pass(Excuse, problem))
		require.Len(t, s.pass(notifyconf.DefaultDelay, problem), 1)
	}
	require.Len(t, deploy.pass(notifyconf.DefaultDelay, "down"), 1, "a deploy does not excuse a crash")
}

func TestFlappingIsReportedAndCausesNoFlood(t *testing.T) {
	for seed := range uint64(20) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newStory()
		span := func() time.Duration { return maxInterval * time.Duration(1+random.Uint64N(1+8*seed)) }
		var messages []string
		for i := range 50 {
			messages = append(messages, s.pass(span(), "a: x")...)
			messages = append(messages, s.pass(span())...)
			if i%10 == 0 {
				s.tracker = tracker{} // another replica, which has just started
			}
		}
		messages = append(messages, s.pass(maxCalm)...)
		require.Contains(t, []int{2, 4, 6, 8}, len(messages), "seed %d", seed)
		for i, message := range messages {
			require.Equal(t, i%2 == 1, strings.HasPrefix(message, "RESOLVED"), "seed %d", seed)
		}
	}
}

func TestWhatDoesNotFitFollows(t *testing.T) {
	var problems []string
	for i := range 200 {
		problems = append(problems, fmt.Sprintf("service %d: refused", i))
	}
	s := newStory()
	require.Equal(t, 200, strings.Count(fmt.Sprint(s.pass(time.Hour, problems...)), "PROBLEM"))
	require.Equal(t, 200, strings.Count(fmt.Sprint(s.pass(time.Hour)), "RESOLVED"))
}

func TestAProblemThatGetsWorseIsSentOnceMore(t *testing.T) {
	backup := finding.New("backup a/b", "it is overdue")
	mild, grave := backup.OfRun(false, false), backup.OfRun(true, false)
	s := newStory()
	require.Len(t, s.report(time.Hour, mild), 1)
	require.Len(t, s.report(time.Hour, grave), 1)
	require.Empty(t, s.report(time.Hour, mild))
	require.Empty(t, s.report(time.Hour, grave))
	require.Len(t, s.pass(notifyconf.DefaultDelay), 1)
}

func TestAChannelMayBeAwayForAWhile(t *testing.T) {
	s, outage := newStory(), finding.Finding{Kind: "update check", Cause: "connection refused", MayPass: true}
	require.Empty(t, s.report(Excuse, outage))
	require.Len(t, s.report(notifyconf.DefaultDelay, outage), 1)
	require.Len(t, newStory().pass(notifyconf.DefaultDelay, "update check: it has expired"), 1)
}

func TestRemovingANodeResolvesNothing(t *testing.T) {
	s := newStory()
	s.sent = record{"old: down": {Node: "old"}}
	require.Equal(t, []string{"CLOSED old: down: the node is no longer in the cluster"}, s.pass(time.Hour))
}

func TestANewReceiverHearsOfWhatWasOpen(t *testing.T) {
	s := newStory()
	require.Len(t, s.pass(time.Hour, "ends: x", "stays: x"), 1)
	require.Empty(t, s.pass(maxInterval, "stays: x"))
	s.sent = s.sent.forNewReceiver()
	require.Equal(t, []string{"PROBLEM n: stays: x\nNext, on n: sudo journalctl -u noded", "RESOLVED n: ends"}, s.pass(time.Hour, "stays: x"))

	s.sent, s.tracker = s.sent.forNewReceiver(), tracker{}
	var messages []string
	for range 10 {
		messages = append(messages, s.pass(maxInterval)...)
		messages = append(messages, s.pass(maxInterval, "stays: x")...)
	}
	require.Len(t, messages, 1, "it comes and goes")
}

func TestABrokenImageIsOneProblem(t *testing.T) {
	failure := func(revision int) finding.Finding {
		var s rollout.Status
		require.NoError(t, json.Unmarshal(fmt.Appendf(nil, `{"name": "shop", "phase": "paused", "failure": {}, "target": {"number": %d}}`, revision), &s))
		return judge.Groups([]rollout.Status{s}, nil)[0]
	}
	warning := func(text string) finding.Finding {
		return finding.FromStoredWarnings(map[string]string{"image web": text}, "shop")[0]
	}
	failed, image := failure(2), warning("its tag has moved to an image that has failed or was rolled back, and is not tried again")
	s := newStory()
	pass := func(problems ...finding.Finding) []string {
		s.others = problems
		return s.pass(3 * time.Hour)
	}
	require.Len(t, pass(failed), 1)
	require.Empty(t, pass(failed, image))
	require.Empty(t, pass(image))
	failed = failure(4)
	require.Len(t, pass(failed, image), 1)
	require.Equal(t, []string{"RESOLVED group shop: rollout"}, pass())

	t.Log("an image that was reported first has its own end")
	require.Len(t, pass(image), 1)
	require.NotContains(t, fmt.Sprint(pass(failed, image)), "RESOLVED")
	require.Equal(t, []string{"RESOLVED group shop: image web"}, pass(failed))

	image = warning("the cluster cannot tell whether its tag has moved")
	require.Len(t, pass(failed, image), 1, "it has another cause")
}

func dead(application, container string) finding.Finding {
	subject := finding.Subject{Application: application, Service: container, Container: container, Name: container}
	return finding.Finding{Kind: finding.Workload, Subject: subject, Who: "it", Cause: "has exited"}
}

func TestWhatANodeCannotSeeIsNotResolved(t *testing.T) {
	web := dead("shop", "web")
	crowd := []finding.Finding{web}
	for i := range 10 {
		crowd = append(crowd, dead("blog", fmt.Sprint("api", i)))
	}
	workloads := []finding.Scope{{Kind: finding.Workload}}
	for name, blind := range map[string][]finding.Finding{
		"the list is cut":    finding.Limit(crowd, "workloads", "%d more are dead"),
		"the engine is away": {{Kind: "workloads", Cause: "boxd is not running", Hides: workloads}},
		"noded has started":  {{Kind: "workloads", Severity: finding.Pending, Hides: workloads}},
	} {
		s := newStory()
		s.typed = []finding.Finding{web, {Kind: "clock", Cause: "it is off"}}
		require.Len(t, s.pass(time.Hour), 1)
		s.typed = blind
		messages := strings.Join(s.pass(time.Hour), "\n")
		require.Contains(t, messages, "RESOLVED n: clock", name)
		require.NotContains(t, messages, "workload web", name)
		s.typed = []finding.Finding{}
		require.Contains(t, fmt.Sprint(s.pass(time.Hour)), "RESOLVED n: workload web", name)
	}
	s := newStory()
	require.Len(t, s.report(time.Hour, web), 1)
	require.NotContains(t, fmt.Sprint(s.report(time.Hour, registry.Unreadable().Findings[0])), "RESOLVED")
}

func TestTheRecordOfAnEarlierReleaseCausesNoMessage(t *testing.T) {
	s := newStory()
	const stored = `{"n: workload web": {"node": "n"}, "n: backup shop/db": {"node": "n", "stage": 1}, "n: health check a": {"node": "n"}}`
	require.NoError(t, json.Unmarshal([]byte(stored), &s.sent))
	s.typed = []finding.Finding{{Kind: "workloads", Severity: finding.Pending, Hides: []finding.Scope{{Kind: finding.Workload}}}}
	require.Empty(t, s.pass(time.Hour))
	backup := finding.New("backup shop/db", "the last run has failed").OfRun(true, false)
	s.typed = []finding.Finding{dead("shop", "web"), backup, {Kind: finding.Health, Cause: "a", Checks: []string{"a"}}}
	require.Empty(t, s.pass(time.Hour))
	s.typed = []finding.Finding{}
	require.Equal(t, []string{"RESOLVED n: backup shop/db\nRESOLVED n: health check a\nRESOLVED n: workload web"}, s.pass(time.Hour))
}
