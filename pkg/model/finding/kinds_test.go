package finding

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATopicLeadsBackToItsKindAndItsCommand(t *testing.T) {
	for kind, traits := range kinds() {
		want := Finding{Kind: kind}
		if traits.IsNamed {
			want.Name = "x"
		}
		for other := range kinds() {
			require.False(t, traits.IsNamed && strings.HasPrefix(string(other), string(kind)+" "), "a topic of %q would also be one of %q", other, kind)
		}
		require.Equal(t, want, New(want.Topic(), ""))
		next, _ := want.Next()
		require.True(t, traits.Next.Program == "" && next.Verb == "journalctl" || next.Verb == traits.Next.Verb, kind)
	}
}
