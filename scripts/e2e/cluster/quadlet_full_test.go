//go:build full

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

const quadletDir = "/etc/containers/systemd"

// quadlets imitates systemd for a node's .container files: it runs the commands of the units
// that the real generator makes of them.
type quadlets struct {
	n *node

	mu     sync.Mutex
	states map[string]string // ActiveState, by the unit's name without .service
	errors []error
}

func (q *quadlets) names() (names []string) {
	entries, _ := os.ReadDir(q.n.Root.Path(quadletDir)) // absent before the first group
	for _, entry := range entries {
		names = append(names, strings.TrimSuffix(entry.Name(), ".container"))
	}
	return names
}

// systemctl reports other units as active.
func (q *quadlets) systemctl(args []string) (output string, ok bool) {
	words := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") })
	ok = true
	for _, unit := range words[1:] {
		name := strings.TrimSuffix(unit, ".service")
		if words[0] == "show" {
			output += fmt.Sprintf("Id=%s\nLoadState=loaded\nActiveState=%s\nWantedBy=multi-user.target\n\n", unit, q.state(name))
		} else if slices.Contains(q.names(), name) {
			ok = q.control(words[0], name) && ok
		}
	}
	return output, ok
}

func (q *quadlets) state(name string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if state, known := q.states[name]; known {
		return state
	}
	return "active"
}

// control starts or stops a unit. The tutorial needs no other verb.
func (q *quadlets) control(verb, name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	var err error
	switch {
	case verb == "start" && q.states[name] != "active":
		q.states[name] = "active"
		err = q.run(name, "Requires", "ExecStartPre")
	case verb == "stop" && q.states[name] == "active":
		q.states[name] = "inactive"
		err = q.run(name, "ExecStop", "ExecStopPost")
	}
	if err != nil {
		q.states[name] = "failed"
		q.errors = append(q.errors, err)
	}
	return err == nil
}

// all starts or stops every unit, as a boot and a shutdown do.
func (q *quadlets) all(verb string) {
	for _, name := range q.names() {
		q.control(verb, name)
	}
}

// run carries out the lines of a unit that have one of the keys.
func (q *quadlets) run(name string, keys ...string) error {
	root := string(q.n.Root)
	units, err := q.n.Run("env", "QUADLET_UNIT_DIRS="+filepath.Join(root, quadletDir), "boxgenerator", "--dryrun")
	if err != nil {
		return err
	}
	_, unit, _ := strings.Cut(units, "---"+name+".service---\n")
	unit, _, _ = strings.Cut(unit, "\n---")
	asCommand := strings.NewReplacer("%N", name, "/usr/bin/box", "box", " /var/srv/", " "+root+"/var/srv/", " /run/corebox/", " "+root+"/run/corebox/",
		"corebox-secret@", "nodectl secret wait --timeout 5m ", ".service", "")
	for line := range strings.Lines(unit) {
		key, value, _ := strings.Cut(line, "=")
		if !slices.Contains(keys, key) {
			continue
		}
		command, mayFail := strings.CutPrefix(asCommand.Replace(value), "-")
		if _, err := q.n.Run("sh", "-c", command); err != nil && !mayFail {
			return err
		}
	}
	return nil
}
