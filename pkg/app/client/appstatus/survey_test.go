package appstatus

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAResponseAboutAllGroupsThatEndsEarlyCountsOnlyForThoseThatItHas(t *testing.T) {
	web := []project.Vitals{{Service: "web"}}
	all := nodeapi.Response[project.GroupVitals]{Node: "n1", Values: []project.GroupVitals{{Group: "shop", Services: web}, {Group: "blog", Failure: "damaged"}}}
	require.Equal(t, nodeapi.Response[project.Vitals]{Node: "n1"}, vitalsOf("absent", all))
	all.Err = errors.New("no complete response")
	require.Equal(t, nodeapi.Response[project.Vitals]{Node: "n1", Values: web}, vitalsOf("shop", all))
	require.EqualError(t, vitalsOf("blog", all).Err, "damaged")
	require.Equal(t, all.Err, vitalsOf("absent", all).Err)
}

// An echo is a node whose only data has the name of the request.
type echo struct{ nodeapi.Transport }

func (echo) Call(_ context.Context, _ registry.Node, r nodeapi.Request, each func(json.RawMessage) error) error {
	text, err := json.Marshal(project.Stored{Name: r.Path})
	return errors.Join(err, each(text))
}

func TestANodeIsAskedForOneGroupsDataOnlyIfItHasNotToldAboutAll(t *testing.T) {
	shop, blog := project.Stored{Group: "shop", Name: "orders"}, project.Stored{Group: "blog", Name: "posts"}
	all := map[string]nodeapi.Response[project.Stored]{
		"new": {Node: "new", Values: []project.Stored{blog, shop}},
		"old": {Node: "old", Err: errors.New("no complete response")},
	}
	s := survey{Reader: &Reader{Nodes: echo{}}, slots: make(chan struct{}, 1), allData: func() map[string]nodeapi.Response[project.Stored] { return all }}
	f := &facts{nodes: map[string]registry.Node{"new": {Name: "new"}, "old": {Name: "old"}}}
	f.Name, f.Members = "shop", []rollout.Member{{Node: "new"}, {Node: "old"}}
	require.Equal(t, []nodeapi.Response[project.Stored]{
		{Node: "new", Values: []project.Stored{shop}},
		{Node: "old", Values: []project.Stored{{Name: "/v1/groups/shop/data?timeout=30s"}}},
	}, s.dataOf(t.Context(), f))
	require.Equal(t, []project.Stored{blog, shop}, all["new"].Values, "the other applications still need it")
}

func TestTheDataAfterARemovalIsWhatTheNodesHaveThen(t *testing.T) {
	before := Application{
		Name: "shop", Nodes: []string{"down", "up"},
		cluster:  map[string]registry.Node{"down": {Name: "down"}, "up": {Name: "up"}, "other": {Name: "other"}},
		statuses: map[string]*registry.Status{"up": {}, "other": {}},
		Data: []Data{
			{Node: "up", Stored: project.Stored{Name: "outdated"}},
			{Node: "down", Stored: project.Stored{Name: "orders"}},
			{Node: "down", Stored: project.Stored{Name: "gone with its container", Kind: project.InContainer}},
		},
	}
	require.Equal(t, []Data{
		{Node: "down", Stored: project.Stored{Name: "orders"}},
		{Node: "up", Stored: project.Stored{Name: "/v1/groups/shop/data?timeout=30s"}},
	}, (&Reader{Nodes: echo{}}).DataAfterRemoval(t.Context(), before))
}
