package nodectl

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
)

func TestATimeoutIsPositive(t *testing.T) {
	for _, flags := range [][]ucli.Flag{upgradeCommand(new(cli.Call)).Flags, {ctl.TimeoutFlag(time.Minute)}} {
		app := &ucli.App{Flags: flags, Writer: io.Discard, ExitErrHandler: func(*ucli.Context, error) {}, Action: func(*ucli.Context) error { return nil }}
		require.NoError(t, app.Run([]string{"verb", "--timeout=1s"}))
		for _, option := range []string{"--timeout=0s", "--timeout=-1m"} {
			require.ErrorContains(t, app.Run([]string{"verb", option}), "--timeout takes a positive duration")
		}
	}
}

func TestTheStatusOfAnUpgradeHasTheWholeReason(t *testing.T) {
	var out strings.Builder
	reason := strings.Repeat("a check fails ", 12) + "at last"
	status := upgrades.Status{Nodes: []upgrades.Member{{Node: "web", Standing: upgrades.Upgrading, Text: reason}}}
	require.NoError(t, printLaggards(&out, status))
	require.Contains(t, strings.Join(strings.Fields(out.String()), " "), reason)
	for line := range strings.SplitSeq(out.String(), "\n") {
		require.LessOrEqual(t, len(line), 100)
	}
}
