// Package starter finds what would start a container again if it left the host: an application, or a unit.
// The engine asks before a migration. It also tells whether the file of a unit has changed. It changes nothing.
package starter

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Container has what the engine knows about the origin of one.
type Container struct {
	Name      string
	Labels    map[string]string
	StartedBy string // the last result of OfPeer that was not empty, for a request to start it
}

// Check fails if something on the host whose files are below root would start the container again.
// The error says how to move it to the destination instead.
func Check(ctx context.Context, root string, c Container, destination string) error {
	if err := checkApplication(root, c.Labels, destination); err != nil {
		return err
	}
	names := unitsNaming(root, c.Name)
	if c.StartedBy != "" {
		names = append(names, c.StartedBy)
	}
	if len(names) == 0 {
		return nil
	}
	const properties = "Id,LoadState,ActiveState,FragmentPath,SourcePath,WantedBy,RequiredBy,UpheldBy,TriggeredBy"
	text, err := systemd.Show(ctx, root, systemd.Query{Properties: properties, Units: names})
	if err != nil {
		return fmt.Errorf("cannot tell whether %s would start it again: %w", names[0], err)
	}
	for _, u := range systemd.Parse[unit](text) {
		if u.mayStart() {
			return u.refusal(groupOf(root, cmp.Or(u["SourcePath"], u["FragmentPath"])), destination)
		}
	}
	return nil
}

func checkApplication(root string, labels map[string]string, destination string) error {
	const compose = "com.docker.compose."
	group, service := labels[project.GroupLabel], labels[compose+"service"]
	if group == "" || labels[compose+"oneoff"] == "True" {
		return nil
	}
	assignment, err := projectdir.Local{Root: root, Group: group}.Assignment()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(assignment.Services, func(s project.Assigned) bool { return s.Name == service }) {
		return nil
	}
	return fmt.Errorf("the application %s would create it again; move the service and its data with 'appctl move -p %[1]s --to %s %s'", group, destination, service)
}

// A unit has the properties that systemd shows.
type unit map[string]string

// mayStart reports whether the unit runs, or whether a boot or a trigger would start it.
func (u unit) mayStart() bool {
	runs := u["ActiveState"] != "inactive" && u["ActiveState"] != "failed"
	isPulledIn := u["WantedBy"]+u["RequiredBy"]+u["UpheldBy"]+u["TriggeredBy"] != ""
	return u["LoadState"] == "loaded" && (runs || isPulledIn)
}

func (u unit) refusal(group, destination string) error {
	const volumes = "docs/node/containers.md#migration shows how to take its volumes along"
	switch name, source := u["Id"], u["SourcePath"]; {
	case group != "":
		return fmt.Errorf("the unit %s of group %s would start it again; move the group with 'nodectl group set %[2]s --selector LABELS'; %s", name, group, volumes)
	case source != "":
		return fmt.Errorf("the unit %s would start it again; run 'systemctl stop %[1]s', and move %s to %s; %s", name, source, destination, volumes)
	default:
		units := strings.TrimSpace(name + " " + u["TriggeredBy"])
		return fmt.Errorf("the unit %s would start it again; run 'systemctl disable --now %s' first, and enable the unit on %s; %s", name, units, destination, volumes)
	}
}

// groupOf returns the group that has written a file, or "". Package provision keeps that record.
func groupOf(root, file string) string {
	var groups map[string]struct {
		Record struct {
			Written map[string]string `json:"written"`
		} `json:"record"`
	}
	if jsonfile.Read(filepath.Join(root, "var/lib/corebox/config/groups.json"), &groups) != nil {
		return ""
	}
	for name, group := range groups {
		if _, has := group.Record.Written[file]; has {
			return name
		}
	}
	return ""
}
