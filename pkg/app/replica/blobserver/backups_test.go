package blobserver

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	clusterPassword = "the password of the cluster"
	backupsOfShop   = "shop/" + blobstore.Backups
)

// deploy gives the cluster a destination for backups, and rolls out the group shop with one service.
func (f serverFleet) deploy(selector string, service project.Placement) {
	f.put(layout.BackupsAccess, `{"repository":"s3:host/bucket","password":"`+clusterPassword+`"}`)
	revision := f.revision(1, selector, project.Entry{DefinitionID: definitionID(1), Placement: service})
	f.put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{revision}}))
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: revision}))
}

func TestANodeGetsOnlyThePasswordOfItsApplication(t *testing.T) {
	f := newServerFleet(t)
	f.put(layout.Nodes+"n1", `{"name":"n1","id":"`+callertest.ID+`"}`)
	f.deploy("", project.Placement{Name: "db"})
	response := f.ask(f.as(layout.Node), http.MethodGet, backupsOfShop, "")
	require.Equal(t, http.StatusOK, response.Code, response.Body)
	require.NotContains(t, response.Body.String(), clusterPassword)
	var got project.Backup
	require.NoError(t, json.Unmarshal(response.Body.Bytes(), &got))
	require.Equal(t, "s3:host/bucket/shop", got.Repository)
	password := got.Environment[project.PasswordVariable]
	require.NotEmpty(t, password)
	require.NotEqual(t, project.ClusterBackup{Password: clusterPassword}.For("blog").Environment[project.PasswordVariable], password)

	f.put(layout.BackupsAccess, "")
	require.Equal(t, http.StatusNotFound, f.ask(f.as(layout.Node), http.MethodGet, backupsOfShop, "").Code)
}

func TestWhichNodesGetThePasswordOfAnApplication(t *testing.T) {
	f := newServerFleet(t)
	const labeled, granted = `,"labels":{"db":""}`, `,"labels":{"db":""},"granted":{"db":""}`
	for name, c := range map[string]struct {
		asker, other string // the ends of their records
		dataNode     string
		want         int
	}{
		"it has the data":                {granted, granted, "n1", http.StatusOK},
		"another has the data":           {granted, granted, "n2", http.StatusForbidden},
		"it runs the application alone":  {granted, "", "", http.StatusOK},
		"another runs it too":            {granted, granted, "", http.StatusForbidden},
		"another runs it alone":          {"", granted, "", http.StatusForbidden},
		"it has chosen its label itself": {labeled, "", "n1", http.StatusForbidden},
		"it is leaving":                  {granted + `,"leaving":true`, "", "n1", http.StatusForbidden},
	} {
		f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"n1","id":"`+callertest.ID+`"`+c.asker+"}")
		f.put(layout.Nodes+"n2", `{"name":"n2","machineID":"n2","id":"2"`+c.other+"}")
		f.deploy("db", project.Placement{Name: "db", DataNode: project.DataNode{Node: c.dataNode, Machine: c.dataNode}})
		response := f.ask(f.as(layout.Node), http.MethodGet, backupsOfShop, "")
		require.Equal(t, c.want, response.Code, "%s: %s", name, response.Body)
		if c.want != http.StatusOK {
			require.NotContains(t, response.Body.String(), project.PasswordVariable, name)
		}
	}
}

func TestTheDataNodeInARevisionGetsThePassword(t *testing.T) {
	f := newServerFleet(t)
	f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"n1","id":"`+callertest.ID+`"}`)
	f.put(layout.Nodes+"n2", `{"name":"n2","machineID":"n2","id":"2"}`)
	f.deploy("", project.Placement{Name: "db"})
	revision := f.revision(1, "", project.Entry{Placement: project.Placement{Name: "db"}}, project.Entry{Placement: project.Placement{Name: "web"}})
	ask := func() int {
		f.put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{revision}}))
		f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: revision}))
		return f.ask(f.as(layout.Node), http.MethodGet, backupsOfShop, "").Code
	}
	revision.Services[0].DataNode = project.DataNode{Node: "n1", Machine: "n1"} // which the document lacks
	require.Equal(t, http.StatusOK, ask())
	revision.Services = nil // as the nodectl of an earlier release leaves it
	require.Equal(t, http.StatusForbidden, ask())
}
