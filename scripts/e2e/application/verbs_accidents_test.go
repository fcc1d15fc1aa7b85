//go:build full

package application

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file has the steps of TestEveryVerb that happen to the site without a command:
//
//	fail error|hang       it responds with 500, or not at all, until the cluster has said so
//	  unwatched           nobody asks for the status until it is among the problems
//	  repair=restart      the owner restarts it; without an option it recovers by itself
//	  web=RELEASE         the owner deploys that release
//	crash                 its container is killed
//	outage EVENT          while the store takes no writes: crash, restart (of its container), reboot or powercut
//	  stop=all|voters     the replicas that are stopped
//	  of=site|proxy       the node that reboots, or loses its power

const (
	// verbsPerAccident is the number of other steps between two of these.
	verbsPerAccident = 2
	// noticing is how long a failing site may stay unreported: a minute until its next request, and two requests that hang.
	noticing = 3 * time.Minute
	// storeFault is a file of a node. While it exists, the node's replica does not start, not even at a boot.
	storeFault = "/etc/systemd/system/kvd.service.d/fault.conf"
)

func (w *verbWorld) hasSite() bool {
	return w.runs("db") && w.runs("web") && len(w.last["web"].domains) > 0
}

// nextAccident deals from a deck of its own.
func (w *verbWorld) nextAccident(random *rand.Rand) string {
	if len(w.accidents) == 0 {
		w.accidents = strings.Fields("error hang crash container node")
		random.Shuffle(len(w.accidents), func(i, j int) { w.accidents[i], w.accidents[j] = w.accidents[j], w.accidents[i] })
	}
	kind := w.accidents[0]
	w.accidents = w.accidents[1:]
	stop := pickOne(random, "all", "voters")
	switch kind {
	case "crash":
		return kind
	case "container":
		return fmt.Sprintf("outage %s stop=%s", pickOne(random, "crash", "restart"), stop)
	case "node":
		return fmt.Sprintf("outage %s stop=%s of=%s", pickOne(random, "reboot", "powercut"), stop, pickOne(random, "site", "site", "proxy"))
	}
	repairs := []string{"", "", " repair=restart"}
	if w.isAsInFile() {
		w.serial++
		repairs = append(repairs, fmt.Sprint(" web=", w.serial))
	}
	return "fail " + kind + pickOne(random, "", "", "", " unwatched") + pickOne(random, repairs...)
}

func (w *verbWorld) suffer(o *order, before view) error {
	if !w.hasSite() {
		w.Skipped()
		return nil
	}
	switch o.verb {
	case "fail":
		return w.failSite(o, before)
	case "outage":
		return w.outage(o, before)
	}
	w.restartWeb(before, "crash")
	return w.checkReturn(before, func(service string) bool { return service == "web" })
}

// onWeb runs a script on the node of the web server. The variable web has its container.
func (w *verbWorld) onWeb(v view, script string) {
	web := v["web"]
	w.node(web.nodes[0]).Run("web=" + web.instances[0][:12] + "; " + script)
}

func (w *verbWorld) failSite(o *order, before view) error {
	domains := before["web"].domains
	status := map[string]int{"error": http.StatusInternalServerError, "hang": noResponse}[o.operand]
	w.onWeb(before, "docker exec $web touch /tmp/"+o.operand)
	var violations []error
	if o.has("unwatched") {
		violations = append(violations, eventuallyWithin(noticing, "silent failure", func() error { return w.checkReported(domains, status) }))
	}
	violations = append(violations, eventuallyWithin(noticing, "status disagrees", func() error { return w.checkFailing(domains, status) }))
	if now := w.lookAtNodes(); !haveSameContainers(before, now) {
		violations = append(violations, sequence.Violated("restart for a response", fmt.Sprintf("before:\n%s\nafter:\n%s", before, now)))
	}
	w.Count("fail "+o.operand, true)

	switch {
	case o.has("repair"):
		violations = append(violations, w.Do("restart web"))
	case o.has("web"):
		violations = append(violations, w.Do("deploy consent web="+o.options["web"]))
	default:
		w.onWeb(before, "docker exec $web rm /tmp/"+o.operand)
		violations = append(violations, w.checkReturn(before, func(string) bool { return false }))
	}
	return errors.Join(violations...)
}

func (w *verbWorld) checkReported(domains []string, status int) error {
	problems, err := w.problems()
	if err != nil {
		return err
	}
	for _, domain := range domains {
		if !isReported(problems, domain, status) {
			return fmt.Errorf("%s fails, and the problems are %+v", domain, problems)
		}
	}
	return nil
}

// checkFailing also fails if the visitor gets the proxy's own error, because the container must stay in the proxy.
func (w *verbWorld) checkFailing(domains []string, status int) error {
	a, err := w.askCluster()
	if err != nil {
		return err
	}
	responses := w.visit()
	for _, domain := range domains {
		if responses[domain].status != status {
			return sequence.Violated("response of the proxy", fmt.Sprintf("a visitor of %s gets %s, and not %d", domain, responses[domain], status))
		}
	}
	return a.checkVisitor(responses, true)
}

// restartWeb returns when the container has started again.
func (w *verbWorld) restartWeb(before view, event string) {
	if event == "crash" {
		w.onWeb(before, `kill -KILL $(docker inspect --format '{{.State.Pid}}' $web)`)
	} else {
		w.onWeb(before, "docker restart $web")
	}
	w.Await("the web server has started again", func() error {
		if now := w.lookAtNodes()["web"]; len(now.instances) == 0 || slices.Equal(now.instances, before["web"].instances) {
			return fmt.Errorf("it has the containers %s", now.instances)
		}
		return nil
	})
}

func (w *verbWorld) outage(o *order, before view) error {
	site := w.node(before["web"].nodes[0])
	victim := site
	if o.options["of"] == "proxy" {
		victim = w.Nodes[0]
	}
	stopped := w.Nodes
	if o.options["stop"] == "voters" {
		stopped = w.quorumWithout(site)
	}
	isOfNode := o.operand == "reboot" || o.operand == "powercut"
	losesSecret := isOfNode && victim == site && before["db"].hasSecret
	if losesSecret && len(stopped) == len(w.Nodes) { // it waits for some replica, and the web server waits for it
		w.Skipped()
		return nil
	}
	w.Count("outage "+o.operand, true)

	startStore := w.stopStore(stopped, site)
	getsPages := func() error { return w.getsPages(before["web"].domains) }
	var interrupted error
	if err := getsPages(); err != nil {
		interrupted = sequence.Violated("site needs the store", err.Error())
	}
	switch o.operand {
	case "reboot":
		victim.ShutDown()
		victim.PowerOn()
	case "powercut":
		victim.CutPower()
		victim.PowerOn()
	default:
		w.restartWeb(before, o.operand)
	}
	began := time.Now()
	down := eventually("site needs the store", getsPages)
	w.T.Logf("the visitor has waited for %v", time.Since(began).Round(100*time.Millisecond))
	victim.Await("", "docker ps")
	startStore()

	return errors.Join(interrupted, down, w.checkReturn(before, func(service string) bool {
		if isOfNode {
			return slices.Contains(before[service].nodes, victim.Name)
		}
		return service == "web"
	}))
}

// quorumWithout returns voters without which the store has no quorum. It spares a node, unless that is the only voter.
func (w *verbWorld) quorumWithout(spared *lab.Node) []*lab.Node {
	const voter = `(?m)^(node\d) .* healthy +voter`
	voters := 1
	if len(w.Nodes) == 3 {
		voters = 3
	}
	spared.AwaitLines(voters, voter, "nodectl nodes") // one that has just joined again gets its vote a moment later
	var others []*lab.Node
	for _, match := range regexp.MustCompile(voter).FindAllStringSubmatch(spared.Run("nodectl nodes"), -1) {
		if match[1] != spared.Name {
			others = append(others, w.node(match[1]))
		}
	}
	if len(others) == 0 {
		return []*lab.Node{spared}
	}
	return others
}

// stopStore kills some replicas, and proves that a node can then write nothing.
func (w *verbWorld) stopStore(replicas []*lab.Node, writer *lab.Node) (start func()) {
	const write = "kvctl --command-timeout 2s put probe 1"
	writer.Await("", write)
	for _, n := range replicas {
		// After SIGTERM, the only voter would hand its vote to a learner.
		const settings = `[Unit]\nConditionPathExists=!` + storeFault + `\n[Service]\nKillSignal=SIGKILL\n`
		n.Run(fmt.Sprintf("mkdir -p %s; printf '%s' >%s; systemctl daemon-reload; systemctl stop kvd", filepath.Dir(storeFault), settings, storeFault))
	}
	refusesWrite := func() {
		if _, err := writer.Try(write); err == nil {
			w.T.Fatalf("the store takes a write from %s, although %d of %d replicas are stopped", writer.Name, len(replicas), len(w.Nodes))
		}
	}
	refusesWrite()
	return func() {
		refusesWrite()
		for _, n := range replicas {
			n.Run("rm " + storeFault + "; systemctl daemon-reload; systemctl start --no-block kvd")
		}
		writer.Await("", write)
	}
}

// checkReturn fails unless the application comes back as it was, and the cluster says so. Only some services may have restarted.
func (w *verbWorld) checkReturn(before view, mayRestart func(service string) bool) error {
	absent := eventually("not back", func() error {
		now := w.lookAtNodes()
		for service, was := range before {
			if len(now[service].instances) != len(was.instances) {
				return fmt.Errorf("%s has other containers; before:\n%s\nafter:\n%s", service, before, now)
			}
		}
		return w.getsPages(before["web"].domains)
	})
	now, violation := w.settle()
	for service, was := range before {
		if mayRestart(service) {
			was.instances = now[service].instances
			w.last[service] = was
		}
	}
	return errors.Join(absent, violation, w.checkPlan("", now, false))
}
