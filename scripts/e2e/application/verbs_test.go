//go:build full

package application

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestEveryVerb plays the owner of one application, who types every command that changes it, and
// sometimes two at once. A step is a command, or two that are joined by a word:
//
//	A with B      both start together
//	A then B      B starts as soon as A has changed a container
//
// verbs_order_test.go has the form of a command, and verbs_accidents_test.go the steps that nobody types.
// After each step, the cluster's status has to agree with what a visitor gets.
func TestEveryVerb(t *testing.T) {
	for nodes := 1; nodes <= 3; nodes++ {
		t.Run(fmt.Sprint("nodes-", nodes), func(t *testing.T) {
			sequence.Run(t, sequence.Size{Seeds: 1, Steps: 30}, func(t *testing.T) sequence.World { return newVerbWorld(t, nodes) })
		})
	}
}

// A verbWorld is a cluster whose nodes are all replicas, and what the owner knows of the application.
type verbWorld struct {
	*operator
	sequence.Outcome
	browser *http.Client
	program v1.Layer // of every image
	dir     string   // of the project

	application string
	file        settings
	deck        []string // the verbs that are still to come in this round
	accidents   []string // the same for accidents
	quietSteps  int      // since the last accident
	serial      int      // the highest number in a step so far
	published   string   // the release that the worker's tag has

	last                  view              // each service when it last ran, but with its present instances
	plans                 map[string]string // by service, those since then
	isRemoved, wasRemoved bool              // the application, now and in that view
	hasNews               bool              // a deploy has succeeded since the last rollback or restore, so there is something to go back from
	records               int               // the number of the latest one
	saved                 int               // a record that the latest backup has, or 0 if that is unknown
	replaced              int               // the latest record in the data that the last restore has replaced, or 0 if that is unknown
}

// newVerbWorld has the proxy on the first node, and the application on the last.
func newVerbWorld(t *testing.T, nodes int) *verbWorld {
	o := newReplicatedOperator(t, nodes, nodes)
	w := &verbWorld{
		operator: o, browser: o.startHTTPS(), program: o.layer(map[string]string{"program": "testdata/verbs/program.sh"}), dir: o.Dir + "/project",
		application: "shop", file: firstSettings(), serial: 1, published: "1", last: view{}, plans: map[string]string{},
	}
	w.browser.Timeout = 10 * time.Second
	w.pushRestic()
	w.startS3()
	for _, n := range w.Nodes {
		n.Run("mkdir " + faultsDir)
	}
	w.Nodes[0].Run("printf token-1 | nodectl secret set token --all")
	w.pushRelease("worker:latest", w.published)
	w.writeFile(w.file, w.application, "")
	w.appctl(w.dir, "deploy", "--node", w.Nodes[nodes-1].Name)
	w.Check(w.Do("backup"))
	return w
}

func (w *verbWorld) pushRelease(image, release string) {
	w.push("registry.test/"+image, w.program, v1.Config{Env: []string{"RELEASE=" + release}})
}

func (w *verbWorld) writeFile(file settings, application, crashing string) {
	w.pushRelease("db:"+file["db"], file["db"])
	w.pushRelease("web:"+file["web"], file["web"])
	w.Write(w.dir+"/compose.yaml", file.compose(application, crashing))
}

func (w *verbWorld) runs(service string) bool { return len(w.last[service].instances) > 0 }

func (w *verbWorld) isAsInFile() bool {
	return w.missesFile(&order{file: w.file, application: w.application}, w.last) == ""
}

// nodesBut returns the names of all other nodes.
func (w *verbWorld) nodesBut(names ...string) (others []string) {
	for _, n := range w.Nodes {
		if !slices.Contains(names, n.Name) {
			others = append(others, n.Name)
		}
	}
	return others
}

func (w *verbWorld) Next(random *rand.Rand) string {
	if w.quietSteps >= verbsPerAccident && w.hasSite() {
		w.quietSteps = 0
		return w.nextAccident(random)
	}
	w.quietSteps++
	return w.nextCommands(random)
}

// nextCommands deals the verbs from a shuffled deck, so that few steps have many of them.
func (w *verbWorld) nextCommands(random *rand.Rand) string {
	if len(w.deck) < 6 { // the rest may never become possible
		w.deck = strings.Fields(strings.Repeat("deploy ", 8) + strings.Repeat("pair ", 6) + strings.Repeat("rollback restore ", 4) +
			"backup backup undo move stop start restart scale rm rename secret publish remove error")
		for range w.Nodes { // so that one seed gives each cluster other verbs
			random.Shuffle(len(w.deck), func(i, j int) { w.deck[i], w.deck[j] = w.deck[j], w.deck[i] })
		}
	}
	at := slices.IndexFunc(w.deck, w.isWorthTyping)
	if at < 0 {
		return pickOne(random, "deploy backup=plain worker=yes consent", "rollback consent")
	}
	verb := w.deck[at]
	w.deck = slices.Delete(w.deck, at, at+1)
	if verb == "error" {
		w.serial++
		return pickOne(random, "deploy crash=page", fmt.Sprint("deploy crash=page web=", w.serial))
	}
	if verb != "pair" {
		return w.nextOrder(random, verb) + w.nextMishap(random, verb)
	}
	verbs := strings.Fields("deploy rollback restore stop start restart restart scale rm backup secret")
	if len(w.Nodes) > 1 {
		verbs = append(verbs, "move")
	}
	if w.isWorthTyping("undo") {
		verbs = append(verbs, "undo")
	}
	first := w.nextOrder(random, pickOne(random, verbs...))
	if random.IntN(2) == 0 { // the longest step that cannot be undone
		w.serial++
		first = fmt.Sprint("deploy db=", w.serial)
	}
	if strings.HasPrefix(first, "deploy") { // there is one file
		verbs = verbs[1:]
	}
	return first + pickOne(random, " with ", " then ", " then ") + w.nextOrder(random, pickOne(random, verbs...))
}

func (w *verbWorld) isWorthTyping(verb string) bool {
	switch verb {
	case "deploy": // most edits are refused until a removed application is back
		return !w.isRemoved
	case "rollback":
		return w.isRemoved || w.hasNews
	case "restore":
		return w.last["db"].isBackedUp && (w.isRemoved || w.hasNews)
	case "backup":
		return w.runs("db") && w.last["db"].isBackedUp
	case "error": // nothing else changes, so the old container has to stay
		return w.hasSite() && w.isAsInFile()
	case "move", "remove":
		return w.runs("db") && len(w.Nodes) > 1
	case "undo":
		return w.replaced > 0
	case "start":
		return !w.isRemoved && (!w.runs("db") || !w.runs("web"))
	case "scale", "publish":
		return w.runs("worker")
	case "rename": // the new application would follow the worker's tag at any time
		return w.runs("db") && w.runs("worker") && w.last["worker"].release == w.published
	}
	return w.runs("db")
}

func (w *verbWorld) nextOrder(random *rand.Rand, verb string) string {
	w.serial++
	words := []string{verb}
	switch verb {
	case "deploy":
		for range 2 + random.IntN(3) {
			words = append(words, w.file.nextEdit(random, w.serial))
		}
		if w.file["backup"] == "" { // three verbs have nothing to do without one
			words = append(words, pickOne(random, "backup=plain", "backup=plain", ""))
		}
		words = append(words, pickOne(random, "consent", "consent", ""))
	case "rollback":
		words = append(words, pickOne(random, "", "", strconv.Itoa(1+random.IntN(w.serial/3+1))), pickOne(random, "consent", "consent", ""))
	case "restore":
		words = append(words, pickOne(random, "", "", "", "data-only"), pickOne(random, "consent", ""))
	case "move":
		words = append(words, pickOne(random, w.nodesBut(w.last["db"].nodes...)...))
	case "remove": // the first node has the proxy, and the workstation's credentials
		words = append(words, pickOne(random, w.nodesBut("node1")...))
	case "stop", "restart":
		words = append(words, pickOne(random, "", "db", "web"))
	case "scale":
		words = append(words, pickOne(random, "1", "2", "3"))
	case "rename", "secret", "publish":
		words = append(words, strconv.Itoa(w.serial))
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// nextMishap returns an option, or "".
func (w *verbWorld) nextMishap(random *rand.Rand, verb string) string {
	switch verb {
	case "deploy":
		return pickOne(random, "", "", "", "", " unasked", " crash=web")
	case "rollback", "restore", "undo":
		return pickOne(random, "", "", "", "", " unasked")
	case "start", "restart":
		return pickOne(random, "", "", " broken=web")
	case "scale":
		return pickOne(random, "", "", " broken=worker")
	}
	return ""
}

func (w *verbWorld) Do(step string) error {
	began := time.Now()
	defer func() { w.T.Logf("the step took %v", time.Since(began).Round(100*time.Millisecond)) }()
	w.writeRecord()
	before := w.look()
	w.remember(before)
	switch o := parseOrder(step); o.verb {
	case "publish":
		return w.publish(o.operand)
	case "remove":
		return w.removeNode(o, before)
	case "fail", "crash", "outage":
		return w.suffer(o, before)
	}

	var orders []*order
	for text := range strings.SplitSeq(strings.Replace(step, " then ", " with ", 1), " with ") {
		orders = append(orders, parseOrder(text))
	}
	for _, o := range orders {
		o.isPaired = len(orders) > 1
	}
	if err := w.preview(orders, before); err != nil {
		return err
	}
	repair := w.breakService(orders[0].options["broken"])
	w.runAll(orders, strings.Contains(step, " then "), before)
	exits := w.checkExits(orders, before, w.look())
	repair()
	w.noteOutcomes(orders, before)

	now, violation := w.settle()
	if len(orders) == 1 {
		violation = errors.Join(violation, checkRefusal(orders[0], before))
	}
	return errors.Join(violation, exits, w.checkPlans(orders, now))
}

// preview gets the plan of each command, which must change nothing.
func (w *verbWorld) preview(orders []*order, before view) error {
	history, _ := w.try("appctl", "history", "-p", w.application) // a removed application may have none
	for _, o := range orders {
		w.prepare(o)
	}
	historyNow, _ := w.try("appctl", "history", "-p", w.application)
	if now := w.look(); now.String() != before.String() || historyNow != history {
		w.remember(now)
		return sequence.Violated("dry run changes", fmt.Sprintf("before:\n%s%s\nafter:\n%s%s", history, before, historyNow, now))
	}
	return nil
}

// breakService makes the containers of a service crash that start from now on. The name may be "".
func (w *verbWorld) breakService(service string) (repair func()) {
	if service == "" {
		return func() {}
	}
	for _, n := range w.Nodes {
		w.Write(n.Dir+faultsDir+"/"+service, "")
	}
	return func() {
		for _, n := range w.Nodes {
			w.Check(os.Remove(n.Dir + faultsDir + "/" + service))
		}
	}
}

func (w *verbWorld) runAll(orders []*order, isStaggered bool, before view) {
	first := w.start(orders[0])
	if isStaggered {
		w.Await("the first command is under way", func() error {
			if len(first) == 0 && !w.hasBegun(orders[0], before, w.lookAtNodes()) {
				return errors.New("it has changed no container")
			}
			return nil
		})
	}
	if len(orders) > 1 {
		<-w.start(orders[1])
	}
	<-first
	for _, o := range orders {
		w.T.Logf("%q: %v\n%s", o.args, o.failure, o.output)
	}
}

// hasBegun reports whether a container has changed or, in an upgrade of the database, its conversion is under way.
func (w *verbWorld) hasBegun(o *order, before, now view) bool {
	if o.options["db"] != "" {
		return len(w.conversions(now)) > 0
	}
	return !haveSameContainers(before, now)
}

// noteOutcomes keeps what the owner would remember. An edit that could not be deployed is taken back.
func (w *verbWorld) noteOutcomes(orders []*order, before view) {
	for _, o := range orders {
		w.Count(o.verb, o.failure == nil)
		if o.verb == "rollback" || o.verb == "restore" {
			w.hasNews = false
		}
		if o.failure != nil {
			continue
		}
		switch o.verb {
		case "deploy", "rename":
			w.file, w.application, w.hasNews = o.file, o.application, true
			w.saved, w.replaced = 0, 0 // the repository may be another one
		case "rollback", "undo":
			w.saved, w.replaced = 0, 0
		case "backup":
			w.saved = w.lastRecord(before)
		case "restore":
			w.replaced = w.lastRecord(before)
		}
	}
	if len(orders) > 1 {
		w.Count("pair", orders[0].failure == nil || orders[1].failure == nil)
		w.saved, w.replaced = 0, 0
	}
	w.writeFile(w.file, w.application, "")
}

// publish moves the worker's tag. The cluster must then update the worker, and change nothing else.
func (w *verbWorld) publish(release string) error {
	if !w.runs("worker") {
		w.Skipped()
		return nil
	}
	w.published = release
	w.pushRelease("worker:latest", release)
	isUpdated := func() error {
		if worker := w.lookAtNodes()["worker"]; worker.release != release {
			return fmt.Errorf("the worker has the release %q", worker.release)
		}
		return nil
	}
	var late error
	if eventually("", isUpdated) != nil { // the check is due within a minute, and may take as long
		late = eventually("no auto-update", isUpdated)
	}
	now, violation := w.settle()
	return errors.Join(late, violation, w.checkPlan("worker\n", now, false))
}

// removeNode takes a node out of the cluster, and adds it again, which must bring its services back with their data.
func (w *verbWorld) removeNode(o *order, before view) error {
	if err := w.preview([]*order{o}, before); err != nil {
		return err
	}
	w.runAll([]*order{o}, false, before)
	if o.failure != nil {
		w.Refused()
		return checkRefusal(o, before)
	}
	n, hasData := w.node(o.operand), slices.Contains(before["db"].nodes, o.operand)
	var silent error
	if hasData && o.hasDryRun && !(change{kind: dataLoss, subject: "db", name: "orders", isRisk: true}).isIn(o.promise()) {
		silent = sequence.Violated("unplanned "+dataLoss, fmt.Sprintf("%s has the data of db, and the plan was:\n%s", n.Name, o.promise()))
	}
	n.Await("", "nodectl leave") // it learns of its removal a moment later
	n.Run("nodectl join " + w.Nodes[0].Run("nodectl ticket 2>/dev/null"))
	// Its containers may have been replaced.
	back := w.checkReturn(before, func(service string) bool { return slices.Contains(before[service].nodes, n.Name) })
	return errors.Join(silent, checkRefusal(o, before), back)
}
