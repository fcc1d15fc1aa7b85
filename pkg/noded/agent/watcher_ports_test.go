package agent

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestAWatcherThatWasAloneOpensItsPorts(t *testing.T) {
	const file = local.Dir + "/firewall-lone.json"
	f := newFixture(t, local.State{})
	f.write(file, `{"closed":true}`)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	all := components()
	f.must(all[slices.IndexFunc(all, func(c component) bool { return c.name == "ports" })].run(ended, f.Env))
	require.Equal(t, "{}", string(get(os.ReadFile(f.Root.Path(file)))))
}
