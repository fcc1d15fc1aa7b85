package permit

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// pool has the members a, b and so on. Each letter of states is w for working, d for drained or b for broken.
func pool(name, states string) Pool {
	p := Pool{Name: name, IsQuorum: name == "", Members: map[string]Health{}}
	for i, state := range states {
		p.Members[string(rune('a'+i))] = map[rune]Health{'w': Working, 'd': Drained, 'b': Broken}[state]
	}
	return p
}

func reboot(node string) Disruption { return Disruption{Node: node, What: "the reboot of " + node} }

func repair(d Disruption) Disruption {
	d.IsRepair = true
	return d
}

func ending(d Disruption) Disruption {
	d.IsEnding = true
	return d
}

func turn(node, project string, dataNodes ...string) Disruption {
	return Disruption{Node: node, Project: project, DataNodes: dataNodes, What: "the turn of " + node, IsTrial: true}
}

func TestAsk(t *testing.T) {
	const (
		quorum   = "because its reboot would take down the quorum of the store"
		instance = "because its reboot would take down the last working instance of web"
	)
	for name, c := range map[string]struct {
		pool     Pool
		underWay Disruption
		asked    Disruption
		reason   string
	}{
		"a spare vote":                      {pool: pool("", "www"), asked: reboot("a")},
		"no spare vote":                     {pool: pool("", "wwb"), asked: reboot("a"), reason: quorum},
		"one of two voters":                 {pool: pool("", "ww"), asked: reboot("a"), reason: quorum},
		"the only voter":                    {pool: pool("", "w"), asked: reboot("a")},
		"a node without a vote":             {pool: pool("", "wbb"), asked: reboot("d")},
		"a repair keeps the quorum":         {pool: pool("", "wwb"), asked: repair(reboot("a")), reason: quorum},
		"the broken voter":                  {pool: pool("", "bww"), asked: reboot("a")},
		"a broken voter beside a reboot":    {pool("", "bww"), reboot("b"), reboot("a"), "for the reboot of b, to keep the quorum of the store"},
		"two of five voters":                {pool: pool("", "wwwww"), underWay: reboot("b"), asked: reboot("a")},
		"a config beside a voter's reboot":  {pool("", "www"), reboot("b"), turn("a", ""), "for the reboot of b, to keep the quorum of the store"},
		"a project beside a voter's reboot": {pool: pool("", "www"), underWay: reboot("b"), asked: turn("a", "shop")},

		"the last instance":                {pool: pool("web", "wb"), asked: reboot("a"), reason: instance},
		"the other is drained":             {pool: pool("web", "dd"), asked: reboot("a"), reason: instance},
		"the only instance":                {pool: pool("web", "w"), asked: reboot("a")},
		"a fix for what is down":           {pool: pool("web", "bb"), asked: reboot("a")},
		"a repair":                         {pool: pool("web", "wb"), asked: repair(reboot("a"))},
		"a revert beside a reboot":         {pool: pool("web", "ww"), underWay: reboot("b"), asked: repair(turn("a", ""))},
		"a turn beside a node that's down": {pool: pool("web", "wb"), asked: turn("a", "")},
		"a turn beside a reboot":           {pool("web", "ww"), reboot("b"), turn("a", ""), "for the reboot of b, to keep the last working instance of web"},
		"a reboot beside a turn":           {pool("web", "ww"), turn("b", "shop"), reboot("a"), "for the turn of b, to keep the last working instance of web"},
		"the other is starting":            {pool("web", "ww"), ending(reboot("b")), reboot("a"), "for the reboot of b, to keep the last working instance of web"},
		"two projects":                     {pool: pool("web", "ww"), underWay: turn("b", "blog"), asked: turn("a", "shop")},

		"a reboot during a turn":            {underWay: turn("a", "shop"), asked: repair(reboot("a")), reason: "for the turn of a"},
		"a reboot of the migrated data":     {underWay: turn("b", "shop", "a"), asked: reboot("a"), reason: "for the turn of b"},
		"a migration during that reboot":    {underWay: reboot("a"), asked: turn("b", "shop", "a"), reason: "for the reboot of a"},
		"a turn on a node that is back":     {underWay: ending(reboot("a")), asked: turn("a", "")},
		"two projects' turns on one node":   {underWay: turn("a", "blog"), asked: turn("a", "shop")},
		"a reboot beside an unrelated turn": {underWay: turn("b", "shop", "c"), asked: reboot("a")},
	} {
		t.Run(name, func(t *testing.T) {
			refusal := Facts{Pools: []Pool{c.pool}}.With(c.underWay).Ask(c.asked)
			if c.reason == "" {
				require.Nil(t, refusal)
				return
			}
			require.Equal(t, &Refusal{Reason: c.reason, Passes: c.underWay.Node != ""}, refusal)
		})
	}
}

func TestNoSeriesOfRebootsTakesAPoolDown(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		states := make([]byte, 2+r.IntN(5))
		for i := range states {
			states[i] = "wwwb"[r.IntN(4)]
		}
		p := pool([]string{"", "web"}[r.IntN(2)], string(states))
		needed := map[bool]int{true: len(states)/2 + 1, false: 1}[p.IsQuorum]
		working := func() int { return len(slices.DeleteFunc(slices.Clone(states), func(s byte) bool { return s != 'w' })) }
		f, before := Facts{Pools: []Pool{p}}, working()
		for _, i := range r.Perm(len(states)) {
			if d := reboot(string(rune('a' + i))); f.Ask(d) == nil {
				f, states[i] = f.With(d), 'b'
			}
		}
		require.Equal(t, min(before, needed), working(), "%+v", f)
	}
}
