//go:build full

package application

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestReplacedServers replaces servers, dead or alive, and the whole cluster, between an owner's daily commands.
func TestReplacedServers(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 14}, newEstate)
}

// An estate is a cluster that backs up to S3, with a model of its applications.
type estate struct {
	*operator
	sequence.Outcome
	visitor  *http.Client
	members  []*lab.Node
	tenants  map[string]*tenant // those that are deployed
	secret   string
	changed  time.Time // when the last command that may have changed the configuration has ended
	upcoming []string  // the kinds of the next steps
}

// A tenant is an application with one service, which runs testdata/ledger.sh on a port of its own.
type tenant struct {
	name, version string
	port          int
	hasData       bool
	isStopped     bool
	node          *lab.Node
	ledger        // has the records that the live data must have
	hasBackup     bool
	saved         []string // the records that its last backup must have
}

func (t *tenant) url(n *lab.Node) string {
	return fmt.Sprint("http://", n.Address, ":", t.port, ledgerPath)
}

func tenantNames() []string { return []string{"shop", "blog", "page"} }

func newEstate(t *testing.T) sequence.World {
	build := sequence.Build(t)
	w := &estate{operator: &operator{site: newSite(lab.NewOf(t, build)), binary: build + "/corebox"}, tenants: map[string]*tenant{}}
	w.visitor = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	w.useSSH()
	w.pushRestic()
	w.startS3()
	w.push("registry.test/site:1", w.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	for _, step := range []string{"add", "secret first", "deploy shop 1 0", "write shop"} {
		w.Check(w.Do(step))
	}
	w.Check(w.backUpAll())
	return w
}

func (w *estate) Kinds() []string {
	return []string{"deploy", "write", "backup", "stop", "start", "secret", "add", "replace", "lose", "restore"}
}

// plan puts some daily steps before each way to replace a server, so that a short run has all three. One of them comes twice in a row.
func (w *estate) plan(random *rand.Rand) {
	ways := []string{"replace", "lose", "restore"}
	random.Shuffle(len(ways), func(i, j int) { ways[i], ways[j] = ways[j], ways[i] })
	doubled := pickOne(random, ways...)
	w.upcoming = []string{"deploy"}
	for _, way := range ways {
		for range 3 {
			w.upcoming = append(w.upcoming, pickOne(random, "deploy", "deploy", "write", "write", "backup", "backup", "stop", "stop", "start", "secret", "add"))
		}
		w.upcoming = append(w.upcoming, way)
		if way == doubled {
			w.upcoming = append(w.upcoming, way)
		}
	}
}

// Next names a node by its place among the members, so that a shortened sequence still has one. The successor "new" is a
// server in no cluster.
func (w *estate) Next(random *rand.Rand) string {
	if len(w.upcoming) == 0 {
		w.plan(random)
	}
	kind := w.upcoming[0]
	w.upcoming = w.upcoming[1:]
	delay := time.Duration(300+random.IntN(12_000)) * time.Millisecond
	manner := pickOne(random, "once", "twice", fmt.Sprint("interrupted:", delay), fmt.Sprint("killed:", delay))
	switch kind {
	case "deploy":
		return fmt.Sprint("deploy ", pickOne(random, tenantNames()...), " ", random.IntN(1000), " ", random.IntN(3))
	case "secret":
		return fmt.Sprint("secret s", random.IntN(1000))
	case "add":
		return kind
	case "replace", "lose":
		return fmt.Sprint(kind, " ", random.IntN(3), " ", pickOne(random, "new", "member"), " ", manner)
	case "restore":
		return "restore " + manner
	}
	return kind + " " + pickOne(random, slices.Sorted(maps.Keys(w.tenants))...)
}

func (w *estate) Do(step string) error {
	began := time.Now()
	if err := w.take(strings.Fields(step)); err != nil {
		return err
	}
	err := w.check()
	w.T.Logf("%s has taken %v", step, since(began))
	return err
}

func (w *estate) take(words []string) error {
	switch words[0] {
	case "add":
		return w.addMember()
	case "secret":
		return w.setSecret(words[1])
	case "deploy":
		return w.deploy(words[1], words[2], w.member(words[3]))
	case "replace":
		return w.replaceAlive(w.member(words[1]), words[2], words[3])
	case "lose":
		return w.replaceLost(w.member(words[1]), words[2], words[3])
	case "restore":
		return w.restoreAll(words[1])
	}
	t := w.tenants[words[1]]
	switch {
	case t == nil:
	case words[0] == "stop" || words[0] == "start":
		t.isStopped = words[0] == "stop"
		return w.change("appctl", words[0], "--yes", "-p", t.name)
	case words[0] == "backup" && t.hasData:
		t.hasBackup, t.saved = true, t.records()
		return w.must("appctl", "backup", "-p", t.name)
	case words[0] == "write" && t.hasData && !t.isStopped:
		return eventually("refused write", func() error { return t.write(w.visitor, t.url(t.node)) })
	}
	w.Skipped()
	return nil
}

func (w *estate) member(place string) *lab.Node {
	i, err := strconv.Atoi(place)
	w.Check(err)
	return w.members[i%len(w.members)]
}

// try runs an applet on the workstation.
func (w *estate) try(words ...string) (string, error) {
	output, err := w.commandIn(w.Dir, words...).CombinedOutput()
	w.T.Logf("%s: %v\n%s", words, err, output)
	return string(output), err
}

func (w *estate) must(words ...string) error {
	if output, err := w.try(words...); err != nil {
		return sequence.Violated("failed command", fmt.Sprintf("%s:\n%s", words, output))
	}
	return nil
}

// change is must for a command that changes the configuration.
func (w *estate) change(words ...string) error {
	err := w.must(words...)
	w.changed = time.Now()
	return err
}

func (w *estate) addMember() error {
	if len(w.members) == 3 {
		w.Skipped()
		return nil
	}
	n := w.addServer()
	w.members = append(w.members, n)
	return w.change("nodectl", "install", "--yes", "root@"+n.Address)
}

func (w *estate) setSecret(value string) error {
	w.secret = value
	w.Write(w.Dir+"/projects/token", value)
	return w.change("nodectl", "secret", "set", "token", "--all", "--yes", "--file", "projects/token")
}

// deploy puts a new application on a node. Another stays where it is.
func (w *estate) deploy(name, version string, n *lab.Node) error {
	const format = `x-corebox: {settle: 0s}
secrets: {token: {external: true}}
services:
  web:
    image: registry.test/site:1
    restart: always
    command: [httpd, -f, -h, /www]
    environment: {VERSION: "${VERSION}"}
    ports: ["%d:80"]
    secrets: [token]
    volumes:
    - ./www:/www:ro
`
	dir := w.Dir + "/projects/" + name
	words := []string{"appctl", "deploy", "--yes", "-f", dir + "/compose.yaml"}
	t := w.tenants[name]
	if t == nil {
		t = &tenant{name: name, port: 8080 + slices.Index(tenantNames(), name), hasData: name != "page", node: n}
		w.tenants[name] = t
		words = append(words, "--node", n.Name)
	}
	t.version, t.isStopped = version, false
	text := fmt.Sprintf(format, t.port)
	if t.hasData {
		text += "    - data:/data\nvolumes: {data: }\n"
	}
	w.Write(dir+"/compose.yaml", text)
	w.Write(dir+"/.env", "VERSION="+version+"\n")
	w.Host("install", "-D", "testdata/ledger.sh", dir+"/www"+ledgerPath)
	return w.change(words...)
}

// backUpAll makes the backup setting, which takes the first backups.
func (w *estate) backUpAll() error {
	for _, t := range w.tenants {
		t.hasBackup, t.saved = t.hasData, t.records()
	}
	return w.must(slices.Concat([]string{"appctl", "backups", s3Bucket, "--yes", "--schedule", rarely}, w.destinationOptions())...)
}

// Finish starts what is stopped, because only then does its data show.
func (w *estate) Finish() error {
	for _, name := range slices.Sorted(maps.Keys(w.tenants)) {
		if !w.tenants[name].isStopped {
			continue
		}
		if err := w.Do("start " + name); err != nil {
			return err
		}
	}
	return nil
}
