package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestAReleaseThatComesWhileANodeSettles(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		starting := []finding.Finding{{Kind: finding.Workload, Severity: finding.Pending}}
		f.set("a", func(n *node) { n.findings = starting })
		require.NoError(t, f.hand("2"))
		f.after(updateTime + 10*time.Second)
		require.Equal(t, upgrades.Settling, f.state.Records["a"].Step)
		require.NoError(t, f.hand("3"))
		require.Equal(t, "333", f.after(time.Hour))
	})
}

func TestANodeThatRespondsWithAnErrorBecauseItReboots(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.set("abc", pinned)
		f.set("d", func(n *node) {
			n.refusal = nodeapi.Failure{Text: "connection reset by peer", Code: errcode.Other}.Err()
			n.onBoot = func() { n.err = nil }
			f.check = func() {
				if n.refusal != nil && len(n.received) > 0 {
					n.refusal, n.err = nil, errNoRoute
					f.begin(n, "2", false)
				}
			}
		})
		require.NoError(t, f.hand("2"))
		require.Equal(t, "11122", f.after(aWhile))
		require.Equal(t, 1, f.mostDown)
	})
}
