package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file generates a repository of groups, and edits by hand on one of its nodes. It stands in for noded, which gives
// nodectl each turn and each query as JSON.

const (
	keysOfCore = "/etc/ssh/authorized_keys.d/core"
	timerFile  = "/etc/systemd/system/job.timer"
	timerLink  = "/etc/systemd/system/timers.target.wants/job.timer"
	dropIn     = timerFile + ".d/override.conf"
)

// A wish is a config, by setting: a path, timer, shell, keys, or dev for the groups of that user.
type wish map[string]string

// choices has the values of each setting in the node's own config and in the groups a and b, which never conflict with each other.
func choices(layer string) map[string][]string {
	words, people := []string{"one", "two", "three"}, []string{"alice", "bob", "alice,bob", "bob,carol"}
	switch layer {
	case "a":
		return map[string][]string{"/etc/a.conf": words, "/etc/b.conf": {"same"}, "timer": {"true", "false"}, "keys": people, "dev": {"users", "users,wheel"}}
	case "b":
		return map[string][]string{"/etc/b.conf": {"same"}, "/var/srv/c.conf": words, "shell": {"/bin/sh", "/usr/bin/sh"}, "keys": people}
	}
	return map[string][]string{"/etc/a.conf": words, "/etc/b.conf": words, "/var/srv/c.conf": words, "timer": {"true", "false"}, "shell": {"/bin/sh"}}
}

func (w wish) butane() string {
	files, core, more, units := map[string]string{}, "", "", ""
	for setting, value := range w {
		switch setting {
		case "timer":
			units = `systemd: {units: [{name: job.timer, enabled: ` + value + `, contents: "[Timer]\nOnCalendar=daily\n[Install]\nWantedBy=timers.target"}]}` + "\n"
		case "shell":
			core += ", shell: " + value
		case "keys":
			core += ", ssh_authorized_keys: " + keyList(strings.Split(value, ","))
		case "dev":
			more = ", {name: dev, groups: [" + value + "]}"
		default:
			files[setting] = value
		}
	}
	return butane(files, "passwd: {users: [{name: core"+core+"}"+more+"]}\n"+units+"storage:\n")
}

// A fleet is one node of a cluster, with the repository that it follows.
type fleet struct {
	*node
	sequence.Outcome
	corebox string
	other   *node // see spare
	own     wish
	groups  map[string]wish
	turns   int
}

func (f *fleet) Kinds() []string         { return strings.Fields("boot set delete own edit repair") }
func (f *fleet) Kind(step string) string { return strings.Fields(step)[0] }

func (f *fleet) Next(random *rand.Rand) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	settings := func(layer string) (text string) {
		for _, setting := range slices.Sorted(maps.Keys(choices(layer))) {
			text += pick("", " "+setting+"="+pick(choices(layer)[setting]...), " "+setting+"="+pick(choices(layer)[setting]...))
		}
		return text
	}
	if f.own == nil {
		return "boot" + settings("own")
	}
	group := pick("a", "b")
	edit := "edit " + group + " " + pick(slices.Sorted(maps.Keys(choices(group)))...) + " " + pick("change", "remove", "add")
	return pick("set "+group+settings(group), "set "+group+settings(group), "set "+group+settings(group), "delete "+group, "own", edit, edit, edit, "repair")
}

func (f *fleet) Do(step string) (err error) {
	words := strings.Fields(step)
	if (f.own == nil) != (words[0] == "boot") {
		f.Skipped()
		return nil
	}
	switch words[0] {
	case "boot":
		f.own = parseFiles(words[1:])
		f.own["keys"] = "owner"
		err = f.applyOwn()
	case "own":
		err = f.applyOwn()
	case "set":
		f.groups[words[1]] = parseFiles(words[2:])
		err = f.turn(words[1])
	case "delete":
		delete(f.groups, words[1])
		err = f.turn(words[1])
	case "edit":
		err = f.editAndNotice(words[1], words[2], words[3])
	case "repair":
		err = f.repair()
	}
	if !strings.Contains(f.read(keysOfCore), keyText("owner")) {
		err = errors.Join(err, sequence.Violated("the owner cannot log in", f.read(keysOfCore)))
	}
	if err != nil {
		return err
	}
	return f.checkCurrent()
}

func (f *fleet) applyOwn() error {
	f.write(stateDir+"/machine-id", "1")
	f.write("/tmp/config.bu", f.own.butane())
	if err := f.nodectl("config", "apply", "/tmp/config.bu"); err != nil {
		return sequence.Violated("a config is refused", err.Error())
	}
	return nil
}

// ask passes a request to a hidden verb, and returns the last line that it prints.
func (f *fleet) ask(verb, request string) (string, error) {
	f.input = request
	err := f.nodectl(verb)
	f.input = ""
	lines := strings.Split(strings.TrimSpace(f.printed()), "\n")
	return lines[len(lines)-1], err
}

// turn gives the node a group as the repository has it.
func (f *fleet) turn(group string) error {
	f.turns++
	document := fmt.Sprintf(`{"group": %q}`, group)
	if w, exists := f.groups[group]; exists {
		text, _ := json.Marshal([]byte(w.butane())) // bytes always marshal
		document = fmt.Sprintf(`{"group": %q, "digest": %q, "text": %s}`, group, fmt.Sprint(w), text)
	}
	for _, verb := range []string{"try", "confirm"} {
		const request = `{"verb": %q, "trial": {"id": "%d", "documents": [%s], "timeout": %d, "expiry": %d}}`
		reply, err := f.ask("group-trial", fmt.Sprintf(request, verb, f.turns, document, time.Minute, time.Hour))
		if err != nil || reply != "{}" {
			return sequence.Violated("a group is refused", fmt.Sprint(reply, err))
		}
	}
	return nil
}

// drifting returns the groups from which the node says that it has drifted.
func (f *fleet) drifting() (groups []string) {
	reply, err := f.ask("config-query", `{"drift": ["a", "b"]}`)
	require.NoError(f.t, err)
	var response struct{ Drift []struct{ Group string } }
	require.NoError(f.t, json.Unmarshal([]byte(reply), &response))
	for _, d := range response.Drift {
		groups = append(groups, d.Group)
	}
	return slices.Compact(groups)
}

// editAndNotice changes by hand what a group has set. What is added by hand is drift only while a group has that setting,
// so the repair follows at once.
func (f *fleet) editAndNotice(group, setting, how string) error {
	value, isSet := f.groups[group][setting]
	if !isSet {
		f.Skipped()
		return nil
	}
	before, precious := f.settings(), "# by hand "+strconv.Itoa(len(f.printed()))+"\n"
	replace := func(file, old, next string) { f.write(file, strings.Replace(f.read(file), old, next, 1)) }
	lost := ""
	switch {
	case setting == "timer" && how == "add":
		f.write(dropIn, precious)
		lost = dropIn
	case setting == "timer" && f.has(timerLink):
		f.remove(timerLink)
	case setting == "timer":
		f.mkdir(filepath.Dir(timerLink))
		require.NoError(f.t, os.Symlink(timerFile, f.root+timerLink))
	case setting == "keys" && how == "add":
		f.write(keysOfCore, f.read(keysOfCore)+keyLine("eve")+"\n")
	case setting == "keys":
		f.write(keysOfCore, strings.ReplaceAll(f.read(keysOfCore), keyLine(strings.Split(value, ",")[0])+"\n", ""))
	case setting == "shell":
		replace("/etc/passwd", "core:"+value+"\n", "core:/bin/hand\n")
	case setting == "dev" && how == "add":
		replace("/etc/group", "adm:x:4:", "adm:x:4:dev")
	case setting == "dev":
		replace("/etc/group", "users:x:100:dev", "users:x:100:")
	case how == "remove":
		f.remove(setting)
	default:
		f.write(setting, precious)
		lost = setting
	}
	if !maps.Equal(before, f.settings()) && len(f.drifting()) == 0 {
		return sequence.Violated("drift is not shown", setting)
	}
	if how == "remove" && setting != "shell" { // the next revision has to cope with it
		return nil
	}
	if err := f.repair(); err != nil {
		return err
	}
	if lost != "" && !slices.ContainsFunc(f.glob(stateDir+"/replaced/*"+lost), func(name string) bool { return f.read(name) == precious }) {
		return sequence.Violated("content is lost", lost)
	}
	return nil
}

// repair does what `nodectl apply` does.
func (f *fleet) repair() error {
	for _, group := range f.drifting() {
		if err := f.turn(group); err != nil {
			return err
		}
	}
	if left := f.drifting(); len(left) > 0 {
		return sequence.Violated("drift stays after a repair", fmt.Sprint(left))
	}
	return nil
}

// settings returns all that the configs decide, except for the order of keys.
func (f *fleet) settings() map[string]string {
	all := map[string]string{"enabled": fmt.Sprint(f.has(timerLink))}
	for _, name := range []string{"/etc/a.conf", "/etc/b.conf", "/var/srv/c.conf", timerFile, dropIn, "/etc/passwd"} {
		all[name] = f.read(name)
	}
	all["keys"] = fmt.Sprint(slices.Compact(slices.Sorted(strings.Lines(f.read(keysOfCore)))))
	all["groups"] = strings.Replace(f.read("/etc/group"), "dev:x:1001:\n", "", 1) // it stays, and keeps the ID of a deleted user
	return all
}

// checkCurrent compares a node without drift with a new node that has the same configs.
func (f *fleet) checkCurrent() (err error) {
	if len(f.drifting()) > 0 {
		return nil
	}
	fresh := &fleet{node: f.spare(), own: f.own, groups: f.groups}
	err = fresh.applyOwn()
	for _, group := range slices.Backward(slices.Sorted(maps.Keys(f.groups))) {
		err = errors.Join(err, fresh.turn(group))
	}
	if got, want := f.settings(), fresh.settings(); err == nil && !maps.Equal(got, want) {
		return sequence.Violated("a current node differs from a new one", fmt.Sprintf("it has %q, not %q", got, want))
	}
	return err
}

// spare returns a node that no config has touched.
func (f *fleet) spare() *node {
	if f.other == nil {
		f.other = newNode(f.t, f.corebox)
		f.other.host("cp", "-a", f.other.root+"/etc", f.other.root+"/tmp/etc")
	}
	n := f.other
	n.remove(append(n.glob("/var/srv/*"), "/etc", "/var/home/dev", stateDir+"/config")...)
	n.host("cp", "-a", n.root+"/tmp/etc", n.root+"/etc")
	return n
}

func TestGeneratedGroups(t *testing.T) {
	need.Root(t)
	corebox := filepath.Join(sequence.Build(t), "corebox")
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 12}, func(t *testing.T) sequence.World {
		return &fleet{node: newNode(t, corebox), corebox: corebox, groups: map[string]wish{}}
	})
}
