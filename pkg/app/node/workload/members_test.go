package workload

import (
	"net/netip"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func onFront(name, composeProject, service string, env ...string) container.InspectResponse {
	endpoint := &network.EndpointSettings{Aliases: []string{service}, Gateway: netip.MustParseAddr("172.18.0.1")}
	return container.InspectResponse{
		ID: name, Name: "/" + name, State: &container.State{Running: true},
		Config:          &container.Config{Image: "busybox", Env: env, Labels: map[string]string{projectLabel: composeProject, serviceLabel: service}},
		NetworkSettings: &container.NetworkSettings{Networks: map[string]*network.EndpointSettings{"front": endpoint}},
	}
}

func TestAContainerThatWasStartedByHandCanMislead(t *testing.T) {
	w := NewWatch(Node{Root: local.Root(t.TempDir())})
	web, db := onFront("shop-web-1", "shop", "web", "URL=mysql://db/shop", "LOGIN=me:12345"), onFront("shop-db-1", "shop", "db")
	stray := onFront("stray", "", "")
	all := []container.InspectResponse{web, db, stray, onFront("blog-web-1", "blog", "web")}
	require.Empty(t, misleadingNames(w.members(all)))

	stray.Config.Hostname = "DB"
	found := misleadingNames(w.members(all))
	require.Len(t, found, 1)
	require.Equal(t, finding.Problem, found[0].Severity)
	require.Contains(t, found[0].Cause, "for service web of shop, the name db leads to container stray and service db of shop on the network front")

	stray.State.Running = false
	members := w.members(all)
	require.Empty(t, misleadingNames(members))
	require.Empty(t, members.Answer(project.MemberQuery{Networks: []string{"back"}}))
	require.Equal(t, []string{"db"}, members.Answer(project.MemberQuery{Networks: []string{"front"}})[0].Uses, "no other value leaves the node")
}
