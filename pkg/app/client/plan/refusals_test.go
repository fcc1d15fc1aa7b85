package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// checkRefusals takes facts that are allowed, and for each refusal the edit that brings it about.
func checkRefusals[Facts Recall | Conversion | Departure](t *testing.T, allowed func() Facts, check func(Facts) error, edits map[string]func(*Facts)) {
	require.NoError(t, check(allowed()))
	for want, edit := range edits {
		f := allowed()
		edit(&f)
		require.ErrorContains(t, check(f), want)
	}
}

func TestAnUndoNeedsTheDisplacedDataWhereItWas(t *testing.T) {
	n1, n2 := project.DataNode{Node: "n1"}, project.DataNode{Node: "n2"}
	allowed := func() Recall { return Recall{Before: n1, After: n1, Now: n1, WasBack: true} }
	checkRefusals(t, allowed, func(r Recall) error { return r.Check(advice.Words{}) }, map[string]func(*Recall){
		"has been removed":     func(r *Recall) { r.IsRemoved = true },
		"had no data":          func(r *Recall) { r.Before = project.DataNode{} },
		"down or gone":         func(r *Recall) { r.IsLost = true },
		"has left n1":          func(r *Recall) { r.Now = n2 },
		"has been on n1 again": func(r *Recall) { r.After, r.Now = n2, n2 },
	})
}

func TestWhoMayConvertWhichDatabase(t *testing.T) {
	allowed := func() Conversion { return Conversion{HasData: true, Node: "n1"} }
	checkRefusals(t, allowed, func(c Conversion) error { return c.Check(Intent{}) }, map[string]func(*Conversion){
		"that has data now": func(c *Conversion) { c.HasData = false },
		"the role operator": func(c *Conversion) { c.IsDeployer = true },
		"on each node":      func(c *Conversion) { c.Node = "" },
	})
	require.ErrorContains(t, allowed().Check(Intent{NoWait: true}), "--no-wait")
}

func TestAMoveTakesItsDataFromOneNodeThatIsUp(t *testing.T) {
	allowed := func() Departure {
		return Departure{To: "n2", Services: []Departing{{Name: "db", HasData: true, DataNode: project.DataNode{Node: "n1"}}, {Name: "web"}}}
	}
	check := func(d Departure) error {
		_, err := d.Source(advice.Words{})
		return err
	}
	checkRefusals(t, allowed, check, map[string]func(*Departure){
		"web runs on several nodes": func(d *Departure) { d.Services[1].IsOnSeveralNodes = true },
		"on n1 and on n3":           func(d *Departure) { d.Services[1] = Departing{HasData: true, DataNode: project.DataNode{Node: "n3"}} },
		"db has no data":            func(d *Departure) { d.Services[0].HasData = false },
		"db is on n2 already":       func(d *Departure) { d.Services[0].IsThere = true },
		"has no backup":             func(d *Departure) { d.Services[0].IsLost = true },
		"restore a backup":          func(d *Departure) { d.Services[0].IsLost, d.HasBackups = true, true },
	})
}

func TestARunningApplicationMovesInOnlyOnce(t *testing.T) {
	active, stopped := OldHost{IsActive: true}, OldHost{}
	require.NoError(t, active.CheckFirstMove(advice.Words{}, "shop", false, false), "it was a rehearsal")
	require.NoError(t, stopped.CheckFirstMove(advice.Words{}, "shop", false, true))
	require.Error(t, active.CheckFirstMove(advice.Words{}, "shop", true, true))
	require.Error(t, stopped.CheckFirstMove(advice.Words{}, "shop", false, false))
}
