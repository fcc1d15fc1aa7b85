package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// groupsFile has the records of the node's groups. Package provision writes it.
const groupsFile = "/var/lib/corebox/config/groups.json"

// A Watch compares what should run on the node with what does.
type Watch struct {
	Node
	census     census.Census
	sight      sight
	ofUnits    map[string]history        // by name
	ofEngine   map[string]history        // by a container's ID
	waitsSince map[string]time.Time      // for a secret, by unit
	described  map[string]project.Member // by definition ID or container
	groupUnits []string
	owners     map[string]string // by unit, the group whose config alone has it
	groupsRead time.Time         // the modification time of groupsFile
}

// NewWatch returns a watch that has seen nothing yet.
func NewWatch(n Node) *Watch { return &Watch{Node: n, census: census.Census{Root: string(n.Root)}} }

// A Comparison is the result of one look at the containers.
type Comparison struct {
	Findings []condition.Finding
	Names    []finding.Finding // the names that mislead their clients
	Indexes  []finding.Finding // the databases whose indexes may miss rows
	Outcomes []finding.Finding // what failed upgrades have not taken back
	OnTrial  []string          // groups
	Damaged  map[string]error  // why the node cannot read what a group wants, by group
}

// DeadUnits returns what is wrong with the units. It starts no process on a node without workloads.
func (w *Watch) DeadUnits(ctx context.Context, now time.Time) (dead []finding.Finding, err error) {
	histories, waitsSince := map[string]history{}, map[string]time.Time{}
	units, err := w.showUnits(ctx, w.units())
	for _, u := range units {
		histories[u.name] = w.ofUnits[u.name].observe(u.restarts, now)
		f := finding.Finding{Kind: finding.Workload, Who: "it", Remedy: finding.See(finding.Nodectl("logs", "--unit", u.name))}
		f.Name, f.Application = u.name, w.owners[u.name]
		secret := w.awaitedSecret(u)
		if secret != "" {
			waitsSince[u.name] = cmp.Or(w.waitsSince[u.name], now)
		}
		switch {
		case secret != "" && now.Sub(waitsSince[u.name]) >= secretDelay:
			f.Cause = fmt.Sprintf("waits for the secret %s, which the node does not have", secret)
			f.Remedy = finding.See(finding.Nodectl("secret", "list"))
		case u.state == "failed":
			f.Cause = fmt.Sprintf("has failed (%s)", u.result)
		case u.state != "inactive" && histories[u.name].loops(u.restarting(), now):
			f.Cause = "keeps restarting"
		default:
			continue
		}
		dead = append(dead, f)
	}
	w.ofUnits, w.waitsSince = histories, waitsSince
	return dead, err
}

// Compare looks at the containers, and publishes the verdicts on the locks. It never starts boxd.
func (w *Watch) Compare(ctx context.Context, now time.Time) (Comparison, error) {
	onTrial := projectdir.GroupsOnTrial(string(w.Root))
	wants, failures := w.census.Wants()
	w.sight.want(wants)
	facts, err := w.facts(ctx, len(wants) > 0, now)
	if err != nil {
		return Comparison{}, errors.Join(err, w.publishLocks(withoutEngine(wants)))
	}
	c := Comparison{Findings: condition.Compare(wants, facts), OnTrial: slices.Concat(onTrial, projectdir.GroupsOnTrial(string(w.Root)))}
	locals := projectdir.Locals(string(w.Root))
	c.Findings = slices.DeleteFunc(c.Findings, func(f condition.Finding) bool { // a container can have such labels from its image
		return f.Want.Group != "" && !slices.Contains(locals, projectdir.Local{Root: string(w.Root), Group: f.Want.Group})
	})
	c.Findings = append(c.Findings, w.findLoops(wants, facts, now)...)
	w.sight.isInDoubt = len(c.Findings)+len(c.OnTrial) > 0 // not every step of a recovery has an event
	c.Damaged = failures
	c.Indexes = brokenIndexes(locals, wants, c.OnTrial)
	c.Outcomes = lateOutcomes(locals, wants, now)
	c.Names = misleadingNames(w.members(facts.Containers))
	if err := w.publishLocks(c.Findings); err != nil {
		return c, err
	}
	return c, w.census.NoteCompletions(wants, facts)
}

func (w *Watch) facts(ctx context.Context, needsEngine bool, now time.Time) (facts condition.Facts, err error) {
	if !boxconn.Runs(w.Root) && needsEngine {
		return facts, errors.New("boxd is not running")
	}
	if !boxconn.Runs(w.Root) {
		return facts, nil
	}
	err = w.withEngine(func(boxd *client.Client) (err error) {
		facts, err = w.sight.look(ctx, &w.census, boxd, now)
		return err
	})
	return facts, err
}

// findLoops adds what one look cannot see.
func (w *Watch) findLoops(wants []condition.Want, facts condition.Facts, now time.Time) (findings []condition.Finding) {
	histories := map[string]history{}
	for _, c := range facts.Containers {
		histories[c.ID] = w.ofEngine[c.ID].observe(c.RestartCount, now)
		goesOn := c.State.Running || c.State.Restarting
		if !goesOn || !histories[c.ID].loops(c.State.Restarting, now) || histories[c.ID].hasRecovered(c.State, now) {
			continue
		}
		f := condition.Finding{Container: strings.TrimPrefix(c.Name, "/"), Kind: condition.Failing, Problem: w.describeLoop(c)}
		f.Want = lists.First(wants, func(w condition.Want) bool { return w.Owns(c) })
		findings = append(findings, f)
	}
	w.ofEngine = histories
	return findings
}

// Dead returns what makes the node unhealthy. Of several findings with one name, the last counts.
func (c Comparison) Dead() (dead []finding.Finding) {
	for _, f := range c.Findings {
		isBetweenStarts := f.Kind == condition.Ended && f.Want.Lock != "" && f.Container != "" // the lock reports a unit that stays down
		isBeingMade := f.Kind == condition.Missing && slices.Contains(c.OnTrial, f.Want.Group)
		if f.Kind == condition.Pending || isBetweenStarts || isBeingMade {
			continue
		}
		subject := finding.Subject{Application: f.Want.Group, Service: f.Want.Service, Container: f.Container}
		subject.Name = cmp.Or(f.Container, f.Want.Group+"/"+f.Want.Service)
		dead = append(dead, finding.Finding{Kind: finding.Workload, Subject: subject, Who: "it", Cause: f.Problem, Remedy: remedyOf(f)})
	}
	for group, err := range c.Damaged {
		f := OfGroup(group, "it is damaged: "+err.Error())
		f.Hides = []finding.Scope{f.Scope(), {Kind: finding.Backup, Application: group}, {Kind: finding.Job, Application: group}}
		dead = append(dead, f)
	}
	return dead
}

// Undecided returns a pending finding for each group, and each container of none, that is neither dead nor seen to work.
// Its earlier problems are not resolved while it starts, or is stopped for a copy of its data.
func (c Comparison) Undecided() (all []finding.Finding) {
	for _, f := range c.Findings {
		if f.Kind != condition.Pending {
			continue
		}
		subject := finding.Subject{Application: f.Want.Group, Name: f.Want.Group}
		if f.Want.Group == "" {
			subject = finding.Subject{Container: f.Container, Name: f.Container}
		}
		all = append(all, finding.Finding{Kind: finding.Unknown, Subject: subject, Severity: finding.Pending, Cause: "it is not known to work yet"})
	}
	return all
}

// OfGroup returns a finding about all containers of a group.
func OfGroup(group, cause string) finding.Finding {
	return finding.Finding{Kind: finding.Workload, Subject: finding.Subject{Application: group, Name: group}, Cause: cause}
}

// remedyOf names the log only for what the container's own program does.
func remedyOf(f condition.Finding) finding.Remedy {
	logs, restart := finding.Nodectl("logs", "--container", f.Container), finding.Nodectl("restart", f.Container)
	if f.Want.Group != "" {
		logs, restart = finding.Appctl("logs", f.Want.Group, f.Want.Service), finding.Appctl("restart", f.Want.Group, f.Want.Service)
	}
	switch {
	case f.Want.WhyStuck != "":
		return finding.Advise("remove that cause, and the node goes on by itself; or take over with %s", finding.Appctl("restore", f.Want.Group))
	case f.Problem == project.CannotStart:
		return finding.Advise("%s tries again, and prints the cause", restart)
	case f.Container == "" && f.Kind == condition.Ended && f.Want.LacksSecret == "" && f.Want.LacksData == "":
		return finding.Advise("%s starts it again", finding.Appctl("start", f.Want.Group))
	case f.Container == "", f.Kind == condition.Missing:
		return finding.Remedy{}
	case f.Kind == condition.Ended && f.Want.Group != "":
		return finding.Advise("see %s, and start it with %s", logs, restart)
	}
	return finding.See(logs)
}

// Incomplete returns the groups that miss something which the node can bring back by itself.
func (c Comparison) Incomplete() (groups []string) {
	for _, f := range c.Findings {
		if f.Kind == condition.Missing && !f.Want.Once && !slices.Contains(c.OnTrial, f.Want.Group) && !slices.Contains(groups, f.Want.Group) {
			groups = append(groups, f.Want.Group)
		}
	}
	return groups
}

// units returns the units of the node's groups, and the units that own a container.
func (w *Watch) units() []string {
	info, err := os.Stat(w.Root.Path(groupsFile))
	if err == nil && !info.ModTime().Equal(w.groupsRead) {
		text, _ := os.ReadFile(w.Root.Path(groupsFile)) // a turn reports a file that is damaged
		w.groupUnits, w.owners = w.unitsOfGroups(text)
		w.groupsRead = info.ModTime()
	}
	if err != nil {
		w.groupUnits, w.owners = nil, nil
	}
	return Set{Units: w.groupUnits}.With(Set{Units: slices.Collect(maps.Keys(w.containerUnits()))}).Units
}

func (w *Watch) unitsOfGroups(text []byte) (units []string, owners map[string]string) {
	var groups map[string]struct {
		Digest string `json:"digest"`
		Record struct {
			Written map[string]string `json:"written"`
		} `json:"record"`
	}
	if json.Unmarshal(text, &groups) != nil {
		return nil, nil
	}
	owners = map[string]string{}
	byFile := plan.ReadUnitsByFile(os.DirFS(string(w.Root)))
	for name, group := range groups {
		own := byFile.Of(group.Record.Written)
		isConfig := project.ParseAssignmentRef(group.Digest).Document == group.Digest // an application is judged by its containers
		for _, unit := range own {
			if slices.Contains(units, unit) {
				delete(owners, unit)
				continue
			}
			units = append(units, unit)
			if isConfig {
				owners[unit] = name
			}
		}
	}
	slices.Sort(units)
	return units, owners
}

const (
	// A workload loops if it has restarted loopRestarts times within loopWindow.
	loopRestarts = 3
	loopWindow   = 10 * time.Minute
	// recovery is how long it must then stay up, beyond twice the time between its last restarts.
	recovery = 15 * time.Second
)

// A history is when a workload was seen to restart.
type history struct {
	known    bool
	restarts int
	times    []time.Time // of the last few, oldest first
}

func (h history) observe(restarts int, now time.Time) history {
	if !h.known || restarts < h.restarts { // a start by hand resets the count
		return history{known: true, restarts: restarts}
	}
	for range min(restarts-h.restarts, loopRestarts) {
		h.times = append(h.times, now)
	}
	h.restarts, h.times = restarts, h.times[max(0, len(h.times)-loopRestarts):]
	return h
}

// loops takes whether the workload is waiting for its next start.
func (h history) loops(waiting bool, now time.Time) bool {
	if waiting && h.restarts >= loopRestarts {
		return true
	}
	if len(h.times) < loopRestarts {
		return false
	}
	first, previous, last := h.times[0], h.times[loopRestarts-2], h.times[loopRestarts-1]
	return last.Sub(first) <= loopWindow && now.Sub(last) < recovery+2*last.Sub(previous)
}

// hasRecovered goes by how long a container ran before its last exit. The time between its restarts
// also has the engine's back-off, of up to a minute, which says nothing about when it would crash again.
func (h history) hasRecovered(state *container.State, now time.Time) bool {
	started := parseTime(state.StartedAt)
	exited := parseTime(state.FinishedAt)
	if state.Restarting || exited.IsZero() || len(h.times) < loopRestarts {
		return false
	}
	interval := h.times[loopRestarts-1].Sub(h.times[loopRestarts-2])
	lastRun := max(0, interval-started.Sub(exited))
	return now.Sub(started) >= recovery+2*lastRun
}
