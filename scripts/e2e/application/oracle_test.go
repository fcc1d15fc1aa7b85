//go:build full

package application

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

const (
	// recovery is how long the cluster has to do what it should, or to say that it does not.
	recovery = 60 * time.Second
	// repair is how long it then has to try, before a report is enough.
	repair = 15 * time.Second
)

// status is the output of `nodectl group status`.
type status struct {
	Target, Stable struct {
		Number int
		Note   string
	}
	Phase, Problem string
	Nodes          []struct{ Node, State string }
}

func (s status) goal() int {
	if strings.HasPrefix(s.Phase, "revert") {
		return s.Stable.Number
	}
	return s.Target.Number
}

func (s status) has(states ...string) bool {
	return slices.ContainsFunc(s.Nodes, func(n struct{ Node, State string }) bool { return slices.Contains(states, n.State) })
}

// statuses lacks a project before its first deploy.
func (w *world) statuses() map[string]status {
	byName := map[string]status{}
	w.Await("the groups are listed", func() error {
		output, err := w.up()[0].Try("nodectl group list -o json")
		var all []struct {
			Name string
			status
		}
		if err = cmp.Or(err, json.Unmarshal([]byte(output), &all)); err != nil {
			return err
		}
		for _, one := range all {
			byName[one.Name] = one.status
		}
		return nil
	})
	return byName
}

// A container is one that runs.
type container struct{ node, id, project, name, program, kind, networks string }

// containers returns the recorders on the nodes that are up.
func (w *world) containers() []container {
	const format = `{{.ID}} {{.Label "com.docker.compose.project"}} {{.Label "com.docker.compose.service"}} {{.Label "program"}} {{.Label "kind"}} {{.Networks}},`
	nodes := w.up()
	found := make([][]container, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			output, _ := n.Try("docker ps -f status=running -f label=program --format '" + format + "'") // an engine that is down runs nothing
			for line := range strings.Lines(output) {
				c := container{node: n.Name}
				if _, err := fmt.Sscan(line, &c.id, &c.project, &c.name, &c.program, &c.kind, &c.networks); err == nil {
					found[i] = append(found[i], c)
				}
			}
		})
	}
	asking.Wait()
	return slices.Concat(found...)
}

// eventually repeats a check for the time of recovery. A violation ends it at once.
func (w *world) eventually(kind string, check func() error) error {
	for deadline := time.Now().Add(recovery); ; time.Sleep(200 * time.Millisecond) {
		err := check()
		if _, isViolation := errors.AsType[*sequence.Violation](err); err == nil || isViolation {
			return err
		}
		if time.Now().After(deadline) {
			return sequence.Violated(kind, err.Error())
		}
	}
}

// converge waits until what should run does, or the status says what does not.
func (w *world) converge() error {
	began, text := time.Now(), ""
	defer func() { w.reported = text }() // a run that ignores a violation must not wait for it at every step
	return w.eventually("not running", func() error {
		if err := cmp.Or(w.witness.check(), w.checkDNS()); err != nil {
			return err
		}
		var missing []string
		statuses, running := w.statuses(), w.containers()
		for _, project := range []string{"shop", "blog"} {
			s := statuses[project]
			if s.has("applying") || s.has("waiting") && s.Phase != "paused" {
				return fmt.Errorf("%s is still %s: %+v", project, s.Phase, s.Nodes)
			}
			if saysSo := s.Phase == "paused" || s.Problem != "" || s.has("failed"); !saysSo {
				missing = append(missing, w.differences(w.revisions[project][s.goal()], running)...)
			}
		}
		if err := checkSingle(running); err != nil {
			return err
		}
		text = strings.Join(missing, "; ")
		if text == "" || text == w.reported || time.Since(began) > repair && w.isReported(missing) {
			return nil
		}
		return errors.New(text)
	})
}

// isReported takes differences.
func (w *world) isReported(missing []string) bool {
	output, _ := w.up()[0].Try("nodectl nodes") // an error names no service
	return !slices.ContainsFunc(missing, func(difference string) bool { return !strings.Contains(output, strings.Fields(difference)[0]) })
}

func checkSingle(running []container) error {
	for i, a := range running {
		for _, b := range running[:i] {
			if a.program == b.program && (a.kind != "plain" || b.kind != "plain") {
				return fmt.Errorf("%s runs on %s and on %s", a.program, a.node, b.node)
			}
		}
	}
	return nil
}

// differences compares a revision with what runs. Each begins with the name of a service.
func (w *world) differences(f file, running []container) (all []string) {
	if len(f.bad) > 0 { // no node that was up has tried the bad service
		return nil
	}
	nodesOf := map[string][]string{}
	for _, c := range running {
		if c.project != f.project {
			continue
		}
		nodesOf[c.program] = append(nodesOf[c.program], c.node)
		networks := slices.Sorted(slices.Values(strings.FieldsFunc(c.networks, func(r rune) bool { return r == ',' })))
		switch {
		case f.services[c.program] == nil || f.name(c.program) != c.name:
			all = append(all, fmt.Sprintf("%s still runs on %s", c.name, c.node))
		case !slices.Equal(networks, slices.Sorted(slices.Values(f.networks(c.program)))):
			all = append(all, fmt.Sprintf("%s on %s has the networks %q", c.name, c.node, networks))
		}
	}
	for _, program := range slices.Sorted(maps.Keys(f.services)) {
		s, got := f.services[program], nodesOf[program]
		var matching []string
		for _, n := range w.up() {
			if s["place"] == "" || s["place"] == n.Name || s["place"] == "label" && w.labeled == n.Name {
				matching = append(matching, n.Name)
			}
		}
		runsOnce := s.kind() != "plain" && len(got) == 1 && slices.Contains(matching, got[0])
		if !runsOnce && !slices.Equal(got, matching) {
			all = append(all, fmt.Sprintf("%s (%s) runs on %q, and matches %q", f.name(program), s.kind(), got, matching))
		}
	}
	return all
}

// checkDNS fails if a node that is catching up has registered a service whose data is elsewhere now.
func (w *world) checkDNS() error {
	for _, n := range w.Nodes {
		if !w.witness.away[n.Name] {
			continue
		}
		other := w.Nodes[(slices.Index(w.Nodes, n)+1)%len(w.Nodes)]
		output, _ := other.Try("nodectl services") // an error lists none
		for line := range strings.Lines(output) {
			for program, last := range w.witness.latest {
				isElsewhere := last.node != n.Name && last.number > 0 && w.files[projectOf(program)].services[program]["mount"] != ""
				if isElsewhere && strings.Contains(line, n.Name) && strings.Contains(line, portOf(program)+"/tcp") {
					return w.unlessMovedBack(program, n.Name, line)
				}
			}
		}
	}
	return nil
}

// unlessMovedBack allows for a node that has got the service again in its first turns.
func (w *world) unlessMovedBack(program, node, line string) error {
	before := len(w.witness.programs[program])
	if err := w.witness.check(); err != nil || w.witness.latest[program].node == node || len(w.witness.programs[program]) > before {
		return err
	}
	return sequence.Violated("old instance in DNS", line)
}

// checkSuccess follows a command that has exited with 0.
func (w *world) checkSuccess(project string, now status) error {
	f := w.revisions[project][now.goal()]
	for program, s := range f.services {
		if s["standby"] == "" || s["place"] != "" {
			continue
		}
		if locks := w.must("locks"); strings.Count(locks, project+"-"+f.name(program)+" ") < 2 {
			return sequence.Violated("no standbys", fmt.Sprintf("%s was accepted with standbys, and the locks are:\n%s", program, locks))
		}
	}
	if missing := w.differences(f, w.containers()); len(missing) > 0 {
		return sequence.Violated("false success", strings.Join(missing, "; "))
	}
	return nil
}

// checkRestarts fails if a successful deploy has replaced the container of a service that it left as it was.
func (w *world) checkRestarts(project string, old, now status, before []container) error {
	was, is := w.revisions[project][old.goal()].clone(), w.revisions[project][now.goal()].clone()
	if old.Phase != "done" || was.mtu != is.mtu || len(w.revisions[project][old.goal()].bad)+len(w.revisions[project][now.goal()].bad) > 0 {
		return nil
	}
	after := w.containers()
	for _, c := range before {
		a, b := was.services[c.program], is.services[c.program]
		same := a != nil && b != nil && !slices.ContainsFunc(slices.Collect(maps.Keys(choices())), func(key string) bool { return key != "tag" && a[key] != b[key] })
		// A directory's files are part of the service, and a lock may move.
		if same && c.kind != "standby" && !strings.HasPrefix(a["mount"], "dir") && !slices.ContainsFunc(after, func(o container) bool { return o.id == c.id }) {
			return sequence.Violated("needless restart", fmt.Sprintf("%s on %s", c.name, c.node))
		}
	}
	return nil
}

// compare runs a file as a group of one node, and beside it with `docker compose up`.
func (w *world) compare(f file) error {
	n := w.up()[0]
	w.must("label", n.Name, "solo=yes")
	defer func() {
		n.Run("nodectl group delete solo --settle 0s; cd /var/compare; docker compose -p twin down -v; docker volume ls -q -f name=solo_ | xargs -r docker volume rm")
		n.Run("rm -rf /var/compare /var/lib/corebox/compose/solo; nodectl label " + n.Name + " solo=no")
	}()
	w.writeProject(n.Dir+"/var/compare", f, f.compose(), true)
	args := []string{"group", "set", "solo", "-f", n.Dir + "/var/compare", "--selector", "solo=yes", "--settle", "0s"}
	for program := range f.services {
		args = append(args, "--empty-volumes", f.name(program)) // the last comparison may have used another node
	}
	if output, err := w.nodectl(args...); err != nil {
		return sequence.Violated("differs from Compose", output)
	}
	n.Run("cd /var/compare; docker compose -p twin up -d")
	for program := range f.services {
		const format = `{{json .Config.StopTimeout}} {{.Config.StopSignal}} {{.HostConfig.RestartPolicy.Name}} {{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}`
		describe := func(project string) string {
			name := project + "-" + f.name(program) + "-1"
			output := n.Run(fmt.Sprintf("docker inspect -f '%s' %s; docker exec %[2]s recorder describe; docker exec %[2]s sh -c 'cat /sys/class/net/eth*/mtu | sort'", format, name))
			return strings.ReplaceAll(output, project+"_", "")
		}
		if group, compose := describe("solo"), describe("twin"); group != compose {
			return sequence.Violated("differs from Compose", fmt.Sprintf("as a group, %s has\n%s\nand with Compose\n%s", program, group, compose))
		}
	}
	return nil
}
