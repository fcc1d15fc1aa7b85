//go:build !client

package gitsync

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func declaring(nodes string) map[string]string {
	return map[string]string{clusterfile.Name: "nodes: {" + nodes + "}\n"}
}

func (s *site) requireLabels(name, labels, granted string) {
	s.t.Helper()
	n, _, err := registry.Get(s.t.Context(), s.operator, name)
	require.NoError(s.t, err)
	require.Equal(s.t, labels, n.Labels.String())
	require.Equal(s.t, granted, n.Granted.String())
}

// labelByHand does what `nodectl label` does.
func (s *site) labelByHand(name string, set registry.Labels) {
	_, err := registry.Change(s.t.Context(), s.operator, name, func(n *registry.Node) error {
		n.EditedDuring = s.state().Attempt.Head
		return n.Grant(set, nil)
	})
	require.NoError(s.t, err)
}

func (s *site) join(n registry.Node) {
	require.NoError(s.t, registry.Nodes.At(n.Name).Set(s.t.Context(), s.operator, n))
	synctest.Wait()
}

func (s *site) labelEvents() (all []string) {
	stored, err := keyspace.Map[events.Event](layout.Events).List(s.t.Context(), s.operator)
	require.NoError(s.t, err)
	for _, e := range stored {
		if e.Verb == "label" {
			all = append(all, e.Author+" "+e.Target+" "+e.Detail)
		}
	}
	return all
}

func TestANodeThatJoinsLaterGetsItsLabels(t *testing.T) {
	first := declaring("db1: {labels: {role: db}}")
	first["web.bu"] = config("web", "1")
	onSite(t, first, func(t *testing.T, s *site) {
		s.requireTable("corebox.yaml/nodes c1 applied", "web c1 applied")
		s.join(registry.Node{Name: "db1", Admitted: true})
		s.requireLabels("db1", "role=db", "role=db")
		s.requireLabels("n1", "", "")
		require.ElementsMatch(t, []string{
			"commit c1 (ann) node/db1 gets role=db; no node has this name yet", "cluster node/db1 role=db, from corebox.yaml",
		}, s.labelEvents())

		require.NoError(t, registry.Nodes.At("db1").Remove(t.Context(), s.operator))
		s.join(registry.Node{Name: "db1"})
		s.requireLabels("db1", "role=db", "")

		granted := registry.Labels{"role": "web"}
		s.join(registry.Node{Name: "db1", Labels: granted, Granted: granted})
		s.requireLabels("db1", "role=web", "role=web")
		revision := s.store.Revision
		synctest.Sleep(time.Hour)
		require.Equal(t, revision, s.store.Revision, "the controller rests")
	})
}

func TestTakingALabelAwayNeedsConsent(t *testing.T) {
	first := declaring("n1: {labels: {role: web, zone: a}}")
	first["web.bu"] = "# x-corebox: {selector: role=web}\n" + config("web", "1")
	onSite(t, first, func(t *testing.T, s *site) {
		require.True(t, s.has("web"), "one commit brings the label and its group")
		s.labelByHand("n1", registry.Labels{"rack": "7"})
		s.push(declaring("n1: {labels: {role: web}}"))
		s.requireLabels("n1", "rack=7,role=web", "rack=7")

		s.push(map[string]string{clusterfile.Name: ""})
		s.requireTable("corebox.yaml/nodes c3 needs consent", "web c1 applied")
		s.requireLabels("n1", "rack=7,role=web", "rack=7")
		s.approve(s.snapshot().Dossiers[clusterfile.NodesSection].ApprovalCode(clusterfile.NodesSection))
		s.requireLabels("n1", "rack=7", "rack=7")
		require.Nil(t, s.store.Get(layout.DeclaredLabels+"n1"))
	})
}

func TestOnlyACommitReplacesALabelByHand(t *testing.T) {
	first := declaring("n1: {labels: {role: web, zone: a}}")
	first["web.bu"], first["typo.bu"] = "# x-corebox: {selector: role=web}\n"+config("web", "1"), "{"
	onSite(t, first, func(t *testing.T, s *site) {
		s.labelByHand("n1", registry.Labels{"zone": "mine"})
		synctest.Sleep(time.Hour) // in which the typo is tried again
		s.requireLabels("n1", "role=web,zone=mine", "zone=mine")
		s.push(map[string]string{"README.md": "text"})
		s.requireLabels("n1", "role=web,zone=a", "")

		s.push(declaring("n1: {labels: {role: db, zone: a}}"))
		s.labelByHand("n1", registry.Labels{"zone": "mine"})
		s.approve(s.snapshot().Dossiers[clusterfile.NodesSection].ApprovalCode(clusterfile.NodesSection))
		s.requireLabels("n1", "role=db,zone=mine", "zone=mine")
	})
}

func TestANewSelectorWaitsForItsLabels(t *testing.T) {
	first := declaring("n1: {labels: {role: web}}")
	first["web.bu"] = "# x-corebox: {selector: role=web}\n" + config("web", "1")
	onSite(t, first, func(t *testing.T, s *site) {
		next := declaring("n1: {labels: {role: [db]}}")
		next["base.bu"], next["rest.bu"] = config("base", "1"), "# x-corebox: {selector: role!=db}\n"+config("rest", "1")
		s.push(next)
		s.requireTable("base c2 applied", "corebox.yaml/nodes c2 invalid", "rest c2 delayed", "web c1 applied")
		s.push(declaring("n1: {labels: {role: db}}"))
		require.Equal(t, "it waits for corebox.yaml/nodes", s.state().Results["rest"].Reason)
		s.approve(s.snapshot().Dossiers[clusterfile.NodesSection].ApprovalCode(clusterfile.NodesSection))
		s.requireTable("base c2 applied", "corebox.yaml/nodes c3 applied", "rest c2 applied", "web c1 applied")
		require.False(t, s.has("rest"))
	})
}
