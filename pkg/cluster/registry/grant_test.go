package registry

import (
	"fmt"
	"testing"
)

func TestGrant(t *testing.T) {
	for _, c := range []struct {
		set             Labels
		unset           []string
		labels, granted string
	}{
		{nil, nil, "role=db,zone=a", "zone=a"},
		{Labels{"ssd": ""}, nil, "role=db,ssd=,zone=a", "ssd=,zone=a"}, // it does not confirm the node's own label
		{Labels{"role": "db"}, nil, "role=db,zone=a", "role=db,zone=a"},
		{Labels{"role": "web"}, nil, "role=web,zone=a", "role=web,zone=a"},
		{nil, []string{"zone"}, "role=db", ""},
		{nil, []string{"role"}, "zone=a", "zone=a"},
	} {
		before := Node{Labels: Labels{"role": "db", "zone": "a"}, Granted: Labels{"zone": "a"}}
		n := before
		err := n.Grant(c.set, c.unset)
		if err != nil || n.Labels.String() != c.labels || n.Granted.String() != c.granted {
			t.Errorf("set %v, unset %v: labels %v, granted %v, %v", c.set, c.unset, n.Labels, n.Granted, err)
		}
		if before.Labels.String() != "role=db,zone=a" || before.Granted.String() != "zone=a" {
			t.Errorf("set %v, unset %v changed a copy of the node", c.set, c.unset)
		}
	}
	full := Node{Labels: Labels{}}
	for i := range MaxLabels {
		full.Labels[fmt.Sprint("k", i)] = ""
	}
	if err := full.Grant(Labels{"more": ""}, nil); err == nil || full.Granted != nil {
		t.Errorf("one label too many: %v, granted %v", err, full.Granted)
	}
}

func TestANodesNameIsChecked(t *testing.T) {
	if CheckName("web-1") != nil || CheckName("a/b") == nil {
		t.Error("CheckName does not want a DNS label")
	}
}
