package nodectl

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
)

func TestANodeThatHasRehearsedTakesNoRealRecovery(t *testing.T) {
	var r restoreVerb
	_, err := r.readServer(map[string]string{"rehearsed": "yes"})
	require.NoError(t, err)
	require.ErrorContains(t, r.server.Check(r.wanted), "nodectl reset")
	_, err = r.readServer(map[string]string{"member": "yes"})
	require.NoError(t, err)
	require.ErrorContains(t, r.server.Check(r.wanted), "names a cluster")
}

// Package takeover tests that it erases no disk with those backups.
func TestTheInstallerIsToldOfTheBackups(t *testing.T) {
	var r restoreVerb
	r.Call, r.ctx = new(cli.Call), ucli.NewContext(nil, flag.NewFlagSet("install", flag.ContinueOnError), nil)
	r.destination.Repository = "/srv/backups"
	require.Equal(t, "/srv/backups", r.installationFor(takeover.Request{}).Backups)
}
