package registry

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/labels"
)

func TestDeclare(t *testing.T) {
	// A state has the node's labels, the granted ones, and the declared ones.
	type state [3]string
	for name, c := range map[string]struct {
		isAdmitted, overrules bool
		before                state
		wanted                string
		after                 state
		awaits                bool
	}{
		"an admitted node is granted them":  {isAdmitted: true, before: state{"own=1"}, wanted: "a=1", after: state{"a=1,own=1", "a=1", "a=1"}},
		"another node only has them":        {overrules: true, wanted: "a=1", after: state{"a=1", "", "a=1"}, awaits: true},
		"nor is its own label granted":      {before: state{"a=1"}, wanted: "a=1", after: state{"a=1", "", "a=1"}, awaits: true},
		"its admission grants them":         {isAdmitted: true, overrules: true, before: state{"a=1", "", "a=1"}, wanted: "a=1", after: state{"a=1", "a=1", "a=1"}},
		"a grant stays without admission":   {overrules: true, before: state{"a=1", "a=1"}, wanted: "a=1", after: state{"a=1", "a=1", "a=1"}},
		"it ends with its value":            {before: state{"a=1", "a=1", "a=1"}, wanted: "a=2", after: state{"a=2", "", "a=2"}, awaits: true},
		"only what was declared is removed": {before: state{"a=1,b=1", "a=1,b=1", "a=1"}, after: state{"b=1", "b=1"}},
		"a name sheds no grant":             {overrules: true, before: state{"a=1", "a=1"}, wanted: "a=2", after: state{"a=1", "a=1"}, awaits: true},
		"a join replaces no grant":          {isAdmitted: true, before: state{"a=1", "a=1"}, wanted: "a=2", after: state{"a=1", "a=1"}, awaits: true},
		"a commit does":                     {isAdmitted: true, overrules: true, before: state{"a=1", "a=1"}, wanted: "a=2", after: state{"a=2", "a=2", "a=2"}},
		"a change by hand stays":            {isAdmitted: true, before: state{"a=9", "a=9", "a=1,b=1"}, wanted: "a=1,b=1", after: state{"a=9", "a=9", "a=1,b=1"}},
		"until it is overruled":             {isAdmitted: true, overrules: true, before: state{"a=9", "a=9", "a=1"}, wanted: "a=1", after: state{"a=1", "a=1", "a=1"}},
	} {
		t.Run(name, func(t *testing.T) {
			parse := func(text string) Labels {
				l, err := labels.Parse(text)
				require.NoError(t, err)
				return l
			}
			n := Node{Admitted: c.isAdmitted, Labels: parse(c.before[0]), Granted: parse(c.before[1]), Declared: parse(c.before[2])}
			require.NoError(t, n.Declare(parse(c.wanted), c.overrules))
			require.Equal(t, c.after, state{n.Labels.String(), n.Granted.String(), n.Declared.String()})
			require.Equal(t, c.awaits, n.AwaitsAdmission(parse(c.wanted)))
		})
	}
}

func TestDeclaringTooManyLabelsChangesNothing(t *testing.T) {
	n := Node{Labels: Labels{}}
	for i := range MaxLabels {
		n.Labels[fmt.Sprint("k", i)] = ""
	}
	before := n
	require.ErrorContains(t, n.Declare(Labels{"a": "1"}, true), "too many")
	require.Equal(t, before, n)
}
