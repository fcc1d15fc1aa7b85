package nodectl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestLabelTakesSeveralNodesOrASelector(t *testing.T) {
	order, err := parseLabelOrder(strings.Fields("web-1 web-2 canary- zone=a"), "")
	require.NoError(t, err)
	require.Equal(t, []string{"web-1", "web-2"}, order.nodes)
	require.Equal(t, registry.Labels{"zone": "a"}, order.set)
	require.Equal(t, []string{"canary"}, order.unset)
	_, err = parseLabelOrder([]string{"zone=a"}, "role=web")
	require.NoError(t, err)

	_, err = parseLabelOrder(strings.Fields("web-1 corebox.io/name=x"), "")
	require.ErrorContains(t, err, "corebox derives")
	_, err = parseLabelOrder(strings.Fields("web-1 corebox.io/name-"), "")
	require.NoError(t, err, "a stored one can be removed")

	for operands, selector := range map[string]string{"zone=a": "", "web-1 zone": "", "web-1 zone=a web-2": "", "web-1 zone=a": "role=web"} {
		_, err := parseLabelOrder(strings.Fields(operands), selector)
		require.Error(t, err, operands)
	}
}

func TestALabelByHandOutlastsTheCommitThatHasDeclaredIt(t *testing.T) {
	for edits, want := range map[string]string{"role=web": "c1", "role-": "c1", "role=db": "", "rack=7 zone-": ""} {
		order, err := parseLabelOrder(strings.Fields("db1 "+edits), "")
		require.NoError(t, err)
		order.followed.Attempt.Head = "c1"
		n := registry.Node{Name: "db1", Declared: registry.Labels{"role": "db"}}
		require.NoError(t, order.relabel(&n))
		require.Equal(t, want, n.EditedDuring, edits)
		require.False(t, n.Admitted, edits)
	}
}

func TestAdmitGrantsTheDeclaredLabels(t *testing.T) {
	db := registry.Labels{"role": "db"}
	order := labelOrder{admits: true, declared: map[string]registry.Declaration{"db1": {Labels: db}}}
	n := registry.Node{Name: "db1", Labels: registry.Labels{"role": "db", "own": "1"}, Declared: db}
	require.NoError(t, order.relabel(&n))
	require.True(t, n.Admitted)
	require.Equal(t, db, n.Granted)
}
