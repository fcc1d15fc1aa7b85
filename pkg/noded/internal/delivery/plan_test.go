package delivery

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestDecide(t *testing.T) {
	selector, err := rollout.ParseSelector("role=db")
	require.NoError(t, err)
	db := registry.Labels{"role": "db"}
	granted, claiming, other := registry.Node{ID: "1", Labels: db, Granted: db}, registry.Node{ID: "1", Labels: db}, registry.Node{ID: "1"}
	index := map[string]secret.Index{"s": {Version: "new", Selector: selector}}
	holds := func(version string) map[string]string { return map[string]string{"s": version} }
	const nothing, fetch, remove, wait = "map[] [] false", "map[s:new] [] false", "map[] [s] false", "map[] [] true"
	for name, c := range map[string]struct {
		node                  registry.Node
		index                 map[string]secret.Index
		held                  map[string]string
		withQuorum, withoutIt string
	}{
		"new":                 {granted, index, nil, fetch, fetch},
		"its file is missing": {granted, index, holds(""), fetch, fetch},
		"up to date":          {granted, index, holds("new"), nothing, nothing},
		"changed":             {granted, index, holds("old"), fetch, wait},
		"deleted":             {granted, nil, holds("old"), remove, wait},
		"for other nodes":     {other, index, nil, nothing, nothing},
		"its own label":       {claiming, index, nil, nothing, nothing},
		"label removed":       {other, index, holds("new"), remove, wait},
		"grant lost":          {claiming, index, holds("new"), remove, wait},
		"the store lost keys": {registry.Node{}, nil, holds("new"), nothing, nothing},
	} {
		for current, want := range map[bool]string{true: c.withQuorum, false: c.withoutIt} {
			p := decide(view{current: current, node: c.node, index: c.index}, c.held)
			if got := fmt.Sprint(p.fetch, p.remove, p.deferred); got != want {
				t.Errorf("%s, quorum %v: got %s, want %s", name, current, got, want)
			}
		}
	}
}
