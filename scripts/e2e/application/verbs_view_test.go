//go:build full

package application

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// This file looks at the application of TestEveryVerb without asking the cluster: through the
// engines, the nodes' files and the network.

// A view has the services that have containers, by name.
type view map[string]observed

// observed is what can be seen of a service.
type observed struct {
	application string
	nodes       []string
	instances   []string // ID@START of each container that runs, or that its restart policy will start again
	isCrashing  bool
	isFaulty    bool // its revision responds with 500
	hasSecret   bool
	release     string
	variables   map[string]int    // the numbers in their values
	places      map[string]string // the host's paths of its data, by the name of the volume or directory
	records     map[string]string // the text in each place
	isBackedUp  bool
	domains     []string // that serve its page
	ports       []string // of a node, that accept connections
}

func (v view) String() string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(v)) {
		s := v[name]
		lines = append(lines, fmt.Sprintf("%s/%s on %s: release %s, %v, domains %s, ports %s, backups %t, records %q, crashes %t, containers %s",
			s.application, name, s.nodes, s.release, s.variables, s.domains, s.ports, s.isBackedUp, s.records, s.isCrashing, s.instances))
	}
	return strings.Join(lines, "\n")
}

func haveSameContainers(before, now view) bool {
	return maps.EqualFunc(before, now, func(was, is observed) bool { return slices.Equal(was.instances, is.instances) })
}

// look returns the whole view.
func (w *verbWorld) look() view {
	v := w.lookAtNodes()
	web, runs := v["web"]
	if !runs || web.isCrashing {
		return v
	}
	responses := w.visit()
	for _, domain := range proxiedDomains() {
		if responses[domain].isPage() {
			web.domains = append(web.domains, domain)
		}
	}
	for _, port := range publishedPorts() {
		if conn, err := net.DialTimeout("tcp", w.node(web.nodes[0]).Address+":"+port, 5*time.Second); err == nil {
			w.Check(conn.Close())
			web.ports = append(web.ports, port)
		}
	}
	v["web"] = web
	return v
}

// lookAtNodes leaves out domains and ports.
func (w *verbWorld) lookAtNodes() view {
	v := view{}
	for _, n := range w.Nodes {
		root := fmt.Sprintf("/proc/%d/root", n.Pid())
		engine, err := client.New(client.WithHost("unix://" + root + "/run/docker.sock"))
		w.Check(err)
		list, err := engine.ContainerList(w.T.Context(), client.ContainerListOptions{All: true})
		w.Check(err)
		for _, item := range list.Items {
			if !strings.HasPrefix(item.Command, "program ") {
				continue
			}
			if c, err := engine.ContainerInspect(w.T.Context(), item.ID, client.ContainerInspectOptions{}); err == nil { // or else it is gone
				w.add(v, n, root, c)
			}
		}
		w.Check(engine.Close())
	}
	return v
}

func (w *verbWorld) add(v view, n *lab.Node, root string, inspected client.ContainerInspectResult) {
	c := inspected.Container
	if !c.State.Running && !c.State.Restarting {
		return
	}
	name := c.Config.Cmd[1]
	s := v[name]
	s.application = c.Config.Labels["com.docker.compose.project"]
	s.nodes = slices.Compact(append(s.nodes, n.Name))
	s.instances = append(s.instances, c.ID[:12]+"@"+c.State.StartedAt)
	slices.Sort(s.instances)
	s.isCrashing = s.isCrashing || c.State.Restarting
	s.isFaulty = slices.Contains(c.Config.Env, "ERROR=yes")
	s.hasSecret = slices.Contains(c.Config.Env, tokenVariable)
	s.variables, s.places, s.records = map[string]int{}, map[string]string{}, map[string]string{}
	for _, variable := range c.Config.Env {
		if key, value, isNumbered := strings.Cut(variable, "=value-"); isNumbered {
			s.variables[key] = w.number(value)
		}
		if release, isRelease := strings.CutPrefix(variable, "RELEASE="); isRelease {
			s.release = release
		}
	}
	for _, mount := range c.Mounts {
		place := mount.Destination[1:]
		if !slices.Contains([]string{"orders", "uploads", "cache"}, place) {
			continue
		}
		text, err := os.ReadFile(root + mount.Source + "/records")
		if !errors.Is(err, fs.ErrNotExist) {
			w.Check(err)
		}
		s.places[place], s.records[place] = root+mount.Source, string(text)
	}
	_, err := os.Stat(fmt.Sprintf("%s/etc/systemd/system/backup-%s.%s.timer", root, s.application, name))
	s.isBackedUp = err == nil
	v[name] = s
}

func (w *verbWorld) number(text string) int {
	number, err := strconv.Atoi(text)
	w.Check(err)
	return number
}

// lastRecord returns the number of the latest record in the database's main volume, or 0.
func (w *verbWorld) lastRecord(v view) int {
	records := strings.Fields("0 " + v["db"].records["orders"])
	return w.number(records[len(records)-1])
}

// writeRecord appends the next number to each place of the database, as its clients would.
func (w *verbWorld) writeRecord() {
	w.records++
	db := w.lookAtNodes()["db"]
	for place, dir := range db.places {
		w.Write(dir+"/records", fmt.Sprint(db.records[place], w.records, " "))
	}
}

// conversions returns the markers of those that are under way, or were cut short.
func (w *verbWorld) conversions(v view) []string {
	dir, runs := v["db"].places["orders"]
	if !runs {
		return nil
	}
	markers, err := filepath.Glob(dir + "/converting.*")
	w.Check(err)
	return markers
}
