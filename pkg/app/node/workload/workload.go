// Package workload is the part of noded that deals with the node's units and containers: it finds
// them by name, restarts them through a drain, and compares them with what should run.
// It runs on each node. The packages agent and inspect call it, and so does the delivery of secrets.
package workload

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The labels that Compose gives to containers.
const (
	projectLabel = "com.docker.compose.project"
	serviceLabel = condition.ServiceLabel
	oneOffLabel  = condition.OneOffLabel
)

// A Node is the node that noded runs on.
type Node struct{ Root local.Root }

// A Set is units and containers, by name.
type Set struct {
	Units      []string `json:"units,omitempty"`
	Containers []string `json:"containers,omitempty"`
}

// Names returns the units, and then the containers.
func (s Set) Names() []string { return slices.Concat(s.Units, s.Containers) }

// With returns the union of two sets.
func (s Set) With(other Set) Set {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	return Set{union(s.Units, other.Units), union(s.Containers, other.Containers)}
}

// A unit is what systemd says about a unit.
type unit struct {
	name, load, state, sub, result string
	invocation                     string // changes at each start
	restarts                       int    // automatic restarts
	barred                         bool   // by the condition of its lock, on a standby
	standsBy                       bool   // it has a lock that the node does not hold
	hasJob                         bool
	requires                       []string
}

func (u unit) restarting() bool { return strings.HasPrefix(u.sub, "auto-restart") }

func systemctl(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %.200s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(output), nil
}

// showUnits takes names and patterns.
func (n Node) showUnits(ctx context.Context, names []string) (units []unit, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	const properties = "Id,LoadState,ActiveState,SubState,Result,InvocationID,NRestarts,ConditionResult,ConditionTimestampMonotonic,DropInPaths,Job,Requires"
	text, err := systemd.Show(ctx, string(n.Root), systemd.Query{Properties: properties, Units: names})
	for _, p := range systemd.Parse[map[string]string](text) {
		u := unit{name: p["Id"], load: p["LoadState"], state: p["ActiveState"], sub: p["SubState"], result: p["Result"], invocation: p["InvocationID"]}
		u.restarts, _ = strconv.Atoi(p["NRestarts"]) // only services have it
		u.hasJob, u.requires = p["Job"] != "", strings.Fields(p["Requires"])
		wasSkipped := p["ConditionResult"] == "no" && p["ConditionTimestampMonotonic"] != "0"
		u.barred = wasSkipped && strings.Contains(p["DropInPaths"], "/"+lockfile.DropIn)
		u.standsBy = projectdir.UnitStandsBy(string(n.Root), p["DropInPaths"])
		if u.state == "failed" && u.standsBy {
			u.state = "inactive"
		}
		units = append(units, u)
	}
	return units, err
}

// withEngine calls use unless that would start boxd for nothing.
func (n Node) withEngine(use func(*client.Client) error) error {
	if !boxconn.InUse(n.Root) {
		return nil
	}
	boxd, err := boxconn.Client(n.Root)
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	return use(boxd)
}

// containers returns all but the containers of pods, which Kubernetes looks after.
func (n Node) containers(ctx context.Context) (all []container.Summary, err error) {
	err = n.withEngine(func(boxd *client.Client) error {
		list, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true})
		all = slices.DeleteFunc(list.Items, func(c container.Summary) bool { return len(c.Names) == 0 || strings.HasPrefix(c.Names[0], "/k8s_") })
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	return all, nil
}

func nameOf(c container.Summary) string { return strings.TrimPrefix(c.Names[0], "/") }

func mayStandBy(labels map[string]string) bool { return labels[project.LockLabel] != "" }

// containerUnits returns the text of the services that own a container, by name. Such units come from
// Quadlet, and from `box unit`.
func (n Node) containerUnits() map[string]string {
	units := map[string]string{}
	for _, dir := range []string{"/run/systemd/generator", "/etc/systemd/system"} {
		paths, _ := filepath.Glob(n.Root.Path(dir) + "/*.service") // the pattern is valid
		for _, path := range paths {
			text, _ := os.ReadFile(path) // it may just have been removed
			if bytes.Contains(text, []byte(follows)) {
				units[strings.Replace(filepath.Base(path), "@.", "@*.", 1)] = string(text)
			}
		}
	}
	return units
}

// follows is how quadlet.Follow begins the line that names the container.
const follows = "\nExecStart=/usr/bin/box follow "
