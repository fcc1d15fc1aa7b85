package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
)

func TestAnExposedCAIsAProblemWithItsRemedy(t *testing.T) {
	require.Empty(t, exposureFindings(authority.Exposure{}))
	for _, test := range []struct {
		exposure   authority.Exposure
		text, next string
		isWarning  bool
	}{
		{authority.Exposure{IsUnrecorded: true}, "a removed replica", "nodectl ca rotate", false},
		{authority.Exposure{Nodes: []string{"n2"}, Dependents: []string{"ci"}}, "replace the credentials ci", "nodectl credentials --list", false},
		{authority.Exposure{Nodes: []string{"n2"}}, "the disk of n2", "nodectl ca retire", true},
	} {
		problems := list(exposureFindings(test.exposure))
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Text, test.text)
		require.Equal(t, test.next, problems[0].Next)
		require.Equal(t, test.isWarning, problems[0].Warning)
	}
}
