package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (c *cluster) applyLabels(origin, labels string) applied {
	return c.apply(directory{clusterfile.Name: "nodes: {n1: {labels: {" + labels + "}}}"}, ApplyRequest{Origin: origin, Yes: true})
}

func (c *cluster) labelsOf(name string) string {
	n, _, err := registry.Get(c.t.Context(), c.store, name)
	require.NoError(c.t, err)
	return n.Labels.String()
}

func TestTwoDirectoriesDoNotFightOverANode(t *testing.T) {
	c := newCluster(t)
	first := c.applyLabels("a", "role: db")
	require.NoError(t, first.err)
	require.Contains(t, first.output, "nodectl admit n1")
	require.ErrorContains(t, c.applyLabels("b", "role: web").err, `from the directory "a"`)
	require.NoError(t, c.applyLabels("b", "").err)
	require.Equal(t, "role=db", c.labelsOf("n1"))

	require.Contains(t, c.applyLabels("b", "role: db").output, `taken over from the directory "a"`)
	require.NoError(t, c.applyLabels("b", "role: web").err)
	require.ErrorContains(t, c.applyLabels("a", "role: db").err, `from the directory "b"`)
	require.Equal(t, "role=web", c.labelsOf("n1"))
}

func TestADeployerSetsNoLabels(t *testing.T) {
	c := newCluster(t)
	require.NoError(t, c.applyLabels("a", "role: db").err)
	planAsDeployer := func(role string, isDryRun bool) (*section, error) {
		client := c.nodectl()
		groups, err := catalog.OpenAt(t.Context(), c.store, c.store, accessAs(t, layout.Deployer, "web"))
		require.NoError(t, err)
		client.reader().Catalog = groups
		a := &DirectoryChange{client: client, request: ApplyRequest{Origin: "pipeline", DryRun: isDryRun}}
		a.dir.Cluster.Nodes = map[string]labels.Labels{"n1": {"role": "db"}, "n2": {"role": role}}
		if role == "" {
			delete(a.dir.Cluster.Nodes, "n2")
		}
		return a.planLabels(t.Context())
	}
	unchanged, err := planAsDeployer("", false)
	require.NoError(t, err)
	require.Nil(t, unchanged.run)
	_, err = planAsDeployer("db", false)
	require.ErrorContains(t, err, "a deployer cannot set labels")
	preview, err := planAsDeployer("db", true)
	require.NoError(t, err)
	require.Contains(t, preview.lines[0], "n2: gets role=db")
}

func TestLabelsAreNotStoredOverAChangeSinceTheirPlan(t *testing.T) {
	c := newCluster(t)
	a := &DirectoryChange{client: c.nodectl()}
	a.dir.Cluster.Nodes = map[string]labels.Labels{"n1": {"role": "db"}}
	require.NoError(t, a.client.reader().NeedCatalog(t.Context()))
	p, err := a.planLabels(t.Context())
	require.NoError(t, err)
	_, err = registry.Change(t.Context(), c.store, "n1", func(n *registry.Node) error { return n.Grant(registry.Labels{"rack": "7"}, nil) })
	require.NoError(t, err)
	require.ErrorContains(t, p.run(t.Context()), "meanwhile")
	require.Equal(t, "rack=7", c.labelsOf("n1"))
}

func TestAGroupIsPlannedForTheLabelsOfItsDirectory(t *testing.T) {
	c := newCluster(t)
	files := directory{
		clusterfile.Name: "nodes: {n1: {labels: {role: web}}}\ngroups: [{path: site.bu, selector: role=web}]",
		"site.bu":        butane("", "/etc/site", "1"),
	}
	first := c.apply(files, ApplyRequest{})
	require.NoError(t, first.err, first.output)
	require.Equal(t, "corebox.yaml/nodes 0 stored, site 1 rolled out", first.outcomes())
}

func TestADeployerChangesNoVersion(t *testing.T) {
	c := newCluster(t)
	require.NoError(t, c.apply(directory{clusterfile.Name: "os: {version: 1}"}, ApplyRequest{Origin: "a", Yes: true}).err)
	groups, err := catalog.OpenAt(t.Context(), c.store, c.store, accessAs(t, layout.Deployer, "web"))
	require.NoError(t, err)
	a := &DirectoryChange{client: c.nodectl(), request: ApplyRequest{Origin: "pipeline"}}
	a.client.reader().Catalog, a.dir.Cluster.OS = groups, &clusterfile.OS{Version: "1"}
	unchanged, err := a.planOS(t.Context())
	require.NoError(t, err)
	require.Nil(t, unchanged.run)
	a.dir.Cluster.OS.Version = "2"
	_, err = a.planOS(t.Context())
	require.ErrorContains(t, err, "a deployer cannot")
}
