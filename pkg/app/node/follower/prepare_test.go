package follower

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func TestAMigrationIsDueOnceForARevision(t *testing.T) {
	m := project.Manifest{Services: []project.Entry{{Placement: project.Placement{Name: "migrate", Once: true}}, {Placement: project.Placement{Name: "web"}}}}
	var held project.Assignment
	for _, turn := range []struct {
		why, ref            string
		restore, skips, due bool
	}{
		{why: "the first revision", ref: "v1+1", due: true},
		{why: "a relabelling", ref: "v1+3"},
		{why: "the next revision", ref: "v2+3", due: true},
		{why: "its revert", ref: "v1+3", restore: true},
		{why: "a relabelling after the revert", ref: "v1+1"},
		{why: "a retry", ref: "v2+1", due: true},
		{why: "a move", ref: "v3+1", skips: true},
		{why: "the deploy after it", ref: "v4+1", due: true},
	} {
		err := m.SetConsents(project.Consents{}, nil, 1)
		require.NoError(t, err)
		if turn.skips {
			require.NoError(t, m.SetConsents(project.Consents{}, []string{"migrate"}, 1))
		}
		held, err = (&preparation{restore: turn.restore, services: map[string]project.Service{"": {Name: "migrate"}}}).assign(m, project.ParseAssignmentRef(turn.ref), held)
		if err != nil || held.Services[0].Changed != turn.due {
			t.Fatalf("%s: %+v, %v", turn.why, held, err)
		}
	}
}

func TestAStandbysFilesPassTheCheckOfConfigs(t *testing.T) {
	config := groupconfig.New()
	addStandbys(config, "shop", []project.Service{
		{Name: "front", Lock: &project.Lock{Name: "shop-edge", Address: "10.0.0.100", Container: "shop-front-1"}},
		{Name: "my_worker", Lock: &project.Lock{Name: "shop-edge", TTL: "10s", Container: "shop-my_worker-1"}},
	})
	var problems strings.Builder
	text, err := catalog.Bundle("shop", provision.Document{Text: config.Encode()}, []string{"box"}, &problems)
	if want := `UNITS=compose-shop.front.service compose-shop.my_worker.service\nADDRESS=10.0.0.100\nTTL=10s\n`; err != nil || problems.Len() > 0 || !strings.Contains(string(text), want) {
		t.Errorf("%v: %s\n%s", err, &problems, text)
	}
}

func TestAConfirmedTransactionIsNotJudgedAgain(t *testing.T) {
	root := t.TempDir()
	write := func(name string, text []byte) {
		require.NoError(t, os.MkdirAll(filepath.Dir(root+name), 0o700))
		require.NoError(t, os.WriteFile(root+name, text, 0o600))
	}
	limits := func(revision int) project.Limits {
		return project.Limits{Transaction: project.Transaction{Node: "n1", Revision: revision}}
	}
	request := func(ref string, revision int) Request {
		trial := provision.Trial{IsTransaction: true, Documents: []provision.GroupDocument{{Group: "shop", Digest: ref}}}
		return Request{Verb: Try, Trial: trial, Limits: map[string]project.Limits{"shop/db": limits(revision)}}
	}
	require.False(t, isCommitted(root, request("v2+1", 2)))
	text, err := json.Marshal(project.Assignment{Document: "v2", Services: []project.Assigned{{Name: "db", Limits: limits(2)}}})
	require.NoError(t, err)
	write(project.AssignmentPath("shop"), text)
	require.True(t, isCommitted(root, request("v2+1", 2)))
	require.False(t, isCommitted(root, request("v2+1", 3)))
	require.False(t, isCommitted(root, request("v3+1", 2)))
	write("/var/lib/corebox/config/undo.json", []byte(`[{"path": "`+project.AssignmentPath("shop")+`"}]`))
	require.False(t, isCommitted(root, request("v2+1", 2)), "it is still on trial")
}
