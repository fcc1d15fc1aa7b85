package restic

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhoseLocksAreLost(t *testing.T) {
	census := Census{Cluster: "ours", Members: []string{"n1", "n2"}, Replaced: []string{"old"}, Known: []string{"n1", "n2", "n3"}}
	for name, c := range map[string]struct {
		host   string
		isLost bool
	}{
		"a replaced cluster's":                {Hostname("old", "gone", "shop"), true},
		"also with the name of a member":      {Hostname("old", "n1", "shop"), true},
		"its probe":                           {Hostname("old", "n1", "shop") + ProbeSuffix, true},
		"a removed node":                      {Hostname("ours", "n4", "shop"), true},
		"removed with the return of a quorum": {Hostname("before", "n3", "shop"), true},
		"a member":                            {Hostname("ours", "n2", "shop"), false},
		"a member before that return":         {Hostname("before", "n2", "shop"), false},
		"another cluster's":                   {Hostname("theirs", "n9", "shop"), false},
		"a workstation":                       {"laptop", false},
		"one that is named like a node":       {"n3-admin", false},
		"none":                                {"", false},
	} {
		require.Equal(t, c.isLost, census.IsLost(c.host, "shop"), name)
	}
}
