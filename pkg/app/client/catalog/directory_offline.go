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

// CheckDirectory names a directory's groups, and reports what ReadDirectory would refuse in any cluster. It needs neither a cluster nor a registry.
func CheckDirectory(ctx context.Context, dir string, applets []string) (groups []string, report *document.Report) {
	report = new(document.Report)
	addProblems(report, nearMisses(dir))
	configs, _, err := listConfigs(dir)
	if err != nil {
		report.Errorf(document.Position{File: dir}, "%v", err)
		return nil, report
	}
	c := New(records.New(), nil)
	c.applets = applets
	var valid []Draft
	groups = slices.Sorted(maps.Keys(configs))
	for _, name := range groups {
		file := cmp.Or(composeFileIn(configs[name]), configs[name])
		d, err := c.readOffline(ctx, name, configs[name], report)
		if err == nil {
			err = c.checkBeside(d, valid)
		}
		if err != nil {
			addRefusal(report, file, err)
			continue
		}
		valid = append(valid, d)
	}
	for _, d := range valid {
		addProblems(report, c.warningsBeside(d, valid))
	}
	return groups, report
}

// readOffline reports the warnings of Compose's loader.
func (c *Catalog) readOffline(ctx context.Context, name, path string, report *document.Report) (Draft, error) {
	var log strings.Builder
	d, options, err := c.read(ctx, name, source{Source: plan.Source{Files: []string{path}, Log: &log}, isOffline: true})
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
