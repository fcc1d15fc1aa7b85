package provision

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// A Candidate is a group's config that is parsed and planned once, to be checked beside many others.
type Candidate struct {
	group   string
	text    []byte
	config  *config.Config
	alone   *Model
	report  document.Report
	isValid bool
}

// NewCandidate puts a self-contained config on a model of the image that has these applets.
func NewCandidate(applets []string, group string, text []byte) *Candidate {
	c := &Candidate{group: group, text: text, alone: NewModel(applets)}
	c.alone.footprint = plan.NewFootprint()
	c.config = config.Load(group, text, config.Options{}, &c.report)
	c.alone.putConfig(group, c.config, &c.report)
	c.isValid = !c.report.Failed()
	return c
}

// Then returns the errors on a node that gets this config, and then the next. It plans nothing if they have nothing in common.
func (c *Candidate) Then(next *Candidate) []document.Problem {
	areApart := c.group != next.group && !c.affects(next.alone)
	if areApart && next.isValid {
		return nil
	}
	return c.planBefore(next)
}

// affects reports whether the configs of a model might have other problems beside this one.
func (c *Candidate) affects(m *Model) bool {
	return !c.isValid || c.alone.footprint.Affects(m.footprint)
}

func (c *Candidate) planBefore(next *Candidate) []document.Problem {
	m := Model{stack{Overlay: plan.Overlay{System: c.alone.image}, image: c.alone.image, groups: maps.Clone(c.alone.groups)}, maps.Clone(c.alone.remote)}
	m.Add(c.alone.Changes)
	var report document.Report
	m.putConfig(next.group, next.config, &report)
	return slices.Concat(c.report.Errors(), report.Errors())
}

// After returns the problems of this config on a node that has the others already. It plans only those that matter to it.
func (c *Candidate) After(others []*Candidate) *document.Report {
	m, report := c.alone, &c.report
	var chosen []*Candidate
	for { // beside one config, this one may read the files of another
		matters := func(other *Candidate) bool { return slices.Contains(chosen, other) || other.affects(m) }
		more := lists.Filter(others, matters)
		if len(more) == len(chosen) {
			return report
		}
		chosen = more
		m, report = c.planAfter(chosen)
	}
}

func (c *Candidate) planAfter(others []*Candidate) (*Model, *document.Report) {
	m := NewModel(c.alone.image.Applets)
	m.footprint = plan.NewFootprint()
	for _, other := range others {
		m.putConfig(other.group, other.config, new(document.Report))
	}
	report := new(document.Report)
	m.putConfig(c.group, config.Load(c.group, c.text, config.Options{}, report), report)
	return m, report
}
