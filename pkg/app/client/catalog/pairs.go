package catalog

import (
	"bytes"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// pairs remembers the checks of two configs. A directory of 60 groups has 1,770 pairs, and an apply asks several times about each.
type pairs struct {
	configs  map[string][]pairedConfig // by group
	problems map[[2]*provision.Candidate][]string
}

type pairedConfig struct {
	text      []byte
	candidate *provision.Candidate
}

// conflicts tries both orders, because a node may join the groups in either.
func (c *Catalog) conflicts(a, b Draft) []string {
	first, second := c.candidate(a), c.candidate(b)
	if problems := c.pairs.inOrder(second, first, a.Text); len(problems) > 0 {
		return problems
	}
	return c.pairs.inOrder(first, second, b.Text)
}

func (c *Catalog) candidate(d Draft) *provision.Candidate {
	if c.pairs.configs == nil {
		c.pairs = pairs{map[string][]pairedConfig{}, map[[2]*provision.Candidate][]string{}}
	}
	for _, known := range c.pairs.configs[d.Group] {
		if bytes.Equal(known.text, d.Text) {
			return known.candidate
		}
	}
	candidate := provision.NewCandidate(c.applets, d.Group, d.Text)
	c.pairs.configs[d.Group] = append(c.pairs.configs[d.Group], pairedConfig{d.Text, candidate})
	return candidate
}

func (p pairs) inOrder(first, second *provision.Candidate, ofSecond []byte) []string {
	key := [2]*provision.Candidate{first, second}
	problems, isKnown := p.problems[key]
	if !isKnown {
		problems = lists.Map(first.Then(second), func(p document.Problem) string { return citeQuadlet(p, ofSecond).String() })
		p.problems[key] = problems
	}
	return problems
}
