package workload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// One crash does not make a node unhealthy, but it fails a canary. This file watches what a group's last turn has changed.

const (
	soaksDir = "/var/lib/corebox/soaks"
	// trialFile describes the last turn of a config. Package provision writes it.
	trialFile = "/var/lib/corebox/config/trial.json"
)

// A Soak is what a turn has changed, and what of that has crashed since.
type Soak struct {
	Group   string            `json:"group"`
	Digest  string            `json:"digest"` // that the turn has given the node
	Since   time.Time         `json:"since"`
	Units   []string          `json:"units,omitempty"` // names and patterns
	Crashes []finding.Finding `json:"crashes,omitempty"`
	// Runs has the invocation IDs and states of the units at the last look.
	Runs string `json:"runs,omitempty"`
}

func (n Node) soakFile(group string) string { return n.Root.Path(soaksDir + "/" + group + ".json") }

// BeginSoak is called when the node has been found healthy in a turn. It replaces the group's last soak.
func (n Node) BeginSoak(turn, group, digest string, now time.Time) error {
	var trial struct {
		ID    string   `json:"id"`
		Units []string `json:"units"`
	}
	s := Soak{Group: group, Digest: digest, Since: now}
	if jsonfile.Read(n.Root.Path(trialFile), &trial) == nil && trial.ID == turn { // the turn of an application may have a file of its own
		s.Units = trial.Units
	}
	return n.saveSoak(s)
}

func (n Node) saveSoak(s Soak) error {
	if err := os.MkdirAll(n.Root.Path(soaksDir), 0o700); err != nil {
		return err
	}
	return jsonfile.Write(n.soakFile(s.Group), s, 0o600)
}

// EndSoak forgets a group's soak, if it has one.
func (n Node) EndSoak(group string) error {
	if err := os.Remove(n.soakFile(group)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Soaks returns those that have begun and not ended. It leaves out a file that is damaged.
func (n Node) Soaks() (all []Soak) {
	files, _ := filepath.Glob(n.soakFile("*")) // the pattern is valid
	for _, file := range files {
		var s Soak
		if jsonfile.Read(file, &s) == nil {
			all = append(all, s)
		}
	}
	return all
}

// Crashes returns what has crashed during a soak. The first crash counts until the soak ends.
func (n Node) Crashes(ctx context.Context, s Soak) ([]finding.Finding, error) {
	if len(s.Crashes) > 0 {
		return s.Crashes, nil
	}
	units, err := n.showUnits(ctx, s.Units)
	if err != nil {
		return nil, err
	}
	units = slices.DeleteFunc(units, func(u unit) bool { return !strings.HasSuffix(u.name, ".service") })
	var runs string
	for _, u := range units {
		runs += u.invocation + u.sub
	}
	hasNewRuns := runs != s.Runs
	if hasNewRuns {
		s.Runs = runs
		s.Crashes, err = n.crashedUnits(ctx, s, units)
		if err != nil {
			return nil, err
		}
	}
	containers, err := n.crashedContainers(ctx, s)
	if err != nil {
		return nil, err
	}
	s.Crashes = append(s.Crashes, containers...)
	if !hasNewRuns && len(s.Crashes) == 0 {
		return nil, nil
	}
	return s.Crashes, n.saveSoak(s)
}

func describeCrash(cause string) string {
	return fmt.Sprintf("has crashed (%s) while the node is a canary", cause)
}

// crashedContainers is for an application. A start by hand resets a container's count of restarts.
func (n Node) crashedContainers(ctx context.Context, s Soak) (crashes []finding.Finding, err error) {
	a, err := projectdir.Local{Root: string(n.Root), Group: s.Group}.Assignment()
	if err != nil || len(a.Services) == 0 {
		return nil, err
	}
	err = n.withEngine(func(boxd *client.Client) error {
		facts, err := new(census.Census).Facts(ctx, boxd, client.Filters{}.Add("label", project.GroupLabel+"="+s.Group))
		for _, c := range facts.Containers {
			service, name, cause := c.Config.Labels[serviceLabel], strings.TrimPrefix(c.Name, "/"), n.lastExit(c.ID)
			isChanged := slices.ContainsFunc(a.Services, func(other project.Assigned) bool { return other.Name == service && other.Changed })
			wasRestarted := c.RestartCount > 0 && parseTime(c.State.FinishedAt).After(s.Since)
			if isChanged && wasRestarted && cause != "" && cause != cleanExit {
				f := finding.Finding{Kind: finding.Workload, Who: "it", Cause: describeCrash(cause), Remedy: finding.See(finding.Appctl("logs", s.Group, service))}
				f.Subject = finding.Subject{Application: s.Group, Service: service, Container: name, Name: name}
				crashes = append(crashes, f)
			}
		}
		return err
	})
	return crashes, err
}
