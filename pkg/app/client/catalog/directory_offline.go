package catalog

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A Verdict is what a check without a cluster finds in a directory.
type Verdict struct {
	Groups []string
	Report *document.Report
	// Unknown has a sentence for each thing that only a cluster can know.
	Unknown []string
}

// CheckDirectory reports what ReadDirectory would refuse in any cluster. It needs neither a cluster nor a registry.
func CheckDirectory(ctx context.Context, dir string, applets []string) Verdict {
	v := Verdict{Report: new(document.Report)}
	listed, err := listConfigs(dir, "")
	addProblems(v.Report, listed.nearMisses())
	for _, fault := range listed.ofSections {
		if fault != nil {
			addRefusal(v.Report, dir, fault)
		}
	}
	if err != nil {
		addRefusal(v.Report, dir, err)
		return v
	}
	c := New(records.New(), nil)
	c.applets = applets
	c.nameProjects(ctx, DirectoryRequest{Dir: dir}, listed)
	v.Groups = slices.Sorted(maps.Keys(listed.configs))
	if len(v.Groups) > rollout.MaxGroups {
		v.Report.Errorf(document.Position{File: dir}, "it has %d groups, and a cluster may have %d", len(v.Groups), rollout.MaxGroups)
		return v
	}
	var valid []Draft
	for _, name := range v.Groups {
		path, d, err := listed.configs[name], Draft{}, listed.faults[name]
		if err == nil {
			d, err = c.readOffline(ctx, name, listed, v.Report)
		}
		if err == nil {
			err = c.checkBeside(d, valid)
		}
		if err != nil {
			addRefusal(v.Report, cmp.Or(composeFileIn(path), path), err)
			continue
		}
		valid = append(valid, d)
		for _, sentence := range d.unknown {
			v.Unknown = append(v.Unknown, name+": "+sentence)
		}
	}
	for _, d := range valid {
		addProblems(v.Report, c.warningsBeside(d, valid))
	}
	return v
}

// readOffline reports the warnings of Compose's loader.
func (c *Catalog) readOffline(ctx context.Context, name string, l listing, report *document.Report) (Draft, error) {
	var log strings.Builder
	path := l.configs[name]
	s := source{Source: plan.Source{Files: []string{path}, Log: &log}, isOffline: true, isBlind: true, selector: l.entries[name].Selector}
	d, options, err := c.read(ctx, name, s)
	if err != nil {
		return d, err
	}
	for line := range strings.Lines(log.String()) {
		report.Warnf(document.Position{File: cmp.Or(composeFileIn(path), path)}, "%s", strings.TrimSpace(strings.TrimPrefix(line, "warning:")))
	}
	d.TakeOptions(options)
	return d, cmp.Or(checkSize(d), rollout.CheckLimits(name, d.Revision))
}

func addRefusal(report *document.Report, file string, err error) {
	if refused, isRefused := errors.AsType[refusedError](err); isRefused {
		addProblems(report, refused.problems)
		return
	}
	options, _ := errors.AsType[optionsError](err)
	at := document.Position{File: file, Line: options.line}
	if inProject, is := errors.AsType[*project.PositionError](err); is {
		at.File, at.Line = inProject.File, inProject.Line
	}
	at.Column = min(at.Line, 1)
	report.Errorf(at, "%s", strings.Join(strings.Fields(cmp.Or(options.text, err.Error())), " "))
}

func addProblems(report *document.Report, problems []document.Problem) {
	for _, p := range problems {
		if p.Warning {
			report.Warnf(p.Position, "%s", p.Message)
		} else {
			report.Errorf(p.Position, "%s", p.Message)
		}
	}
}
