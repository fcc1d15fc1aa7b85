package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAReplicaGivesADeployerOnlyFreeNames(t *testing.T) {
	f := newFleet(t, 0)
	revision := func(number int, hosts ...string) rollout.Revision {
		r := rollout.Revision{Number: number, Strategy: rollout.Strategy{Parallel: 1}, Timeout: time.Minute, Author: "ci"}
		for _, host := range hosts {
			r.Routes = append(r.Routes, project.Route{Host: host})
		}
		return r
	}
	blog := []rollout.Revision{revision(1, "former.test"), revision(2, "stable.test"), revision(3, "rolling.test"), revision(4, "pending.test")}
	f.put(layout.Specs+"blog", encode(rollout.Group{Revisions: blog}))
	f.put(layout.GroupRollouts+"blog", encode(rollout.Rollout{Stable: blog[1], Target: blog[2], Phase: rollout.Rolling}))
	first := revision(1, "own.test")
	f.put(layout.Specs+"site", encode(rollout.Group{Revisions: []rollout.Revision{first}}))
	set := func(host string) (*pb.TxnResponse, error) {
		put := &pb.PutRequest{Key: []byte(layout.Specs + "site"), Value: []byte(encode(rollout.Group{Revisions: []rollout.Revision{first, revision(2, "own.test", host)}}))}
		who := gateway.Deployer{Name: "ci", Groups: []string{"site"}, Store: f.store}
		return who.CarryOut(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
	}
	for _, host := range []string{"stable.test", "rolling.test", "pending.test", "Stable.test", "stable.test.", "*.test", "xn--0.test", "xn--shop-.test", "own.test"} {
		_, err := set(host)
		require.ErrorAs(t, err, new(gateway.Denial), host)
	}
	f.put(layout.GroupRollouts+"blog", encode(rollout.Rollout{Stable: blog[1], Target: blog[2], Phase: rollout.Reverting}))
	_, err := set("rolling.test")
	require.ErrorContains(t, err, "belongs to blog")
	var many []project.Route
	for i := range project.MaxRoutes + 1 {
		many = append(many, project.Route{Host: fmt.Sprintf("a%d.test", i)})
	}
	require.NoError(t, gateway.CheckRoutes("site", many[1:], nil, nil))
	require.Error(t, gateway.CheckRoutes("site", many, nil, nil))
	require.NoError(t, gateway.CheckRoutes("site", []project.Route{{Host: "xn--bcher-kva.r3--a.test"}}, nil, nil))
	reply, err := set("former.test")
	require.NoError(t, err)
	require.True(t, reply.Succeeded)
}
