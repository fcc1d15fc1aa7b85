package appctl

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// withOptions calls use with the context of a verb's command line.
func withOptions(t *testing.T, verb, options string, use func(*verbs, *ucli.Context)) {
	call := &cli.Call{In: strings.NewReader("y\n"), Out: bufio.NewWriter(io.Discard), Err: io.Discard}
	app := &ucli.App{Flags: newVerbs(call, nil).app().Command(verb).Flags, Action: func(ctx *ucli.Context) error {
		use(&verbs{Command: appverb.New(call, nil, apps.Words{})}, ctx)
		return nil
	}}
	require.NoError(t, app.Run(strings.Fields("appctl "+options)))
}

func TestWhichLeftoversAreKept(t *testing.T) {
	external, displaced := appstatus.Data{Stored: project.Stored{External: true}}, appstatus.Data{Stored: project.Stored{Displaced: true}}
	require.Empty(t, whyKept(appstatus.Data{}, false))
	require.NotEmpty(t, whyKept(external, true))
	require.NotEmpty(t, whyKept(displaced, false))
	require.Empty(t, whyKept(displaced, true))
}

func TestNoLeftoverIsDeletedWhileItsApplicationMayNeedIt(t *testing.T) {
	doomed := []appstatus.Data{{Stored: project.Stored{Group: "shop"}}}
	check := func(edit func(*rollout.Status)) error {
		s := rollout.Status{Name: "shop", Members: []rollout.Member{{Standing: rollout.Current}}}
		s.Phase = rollout.Done
		edit(&s)
		return checkAtRest([]rollout.Status{s}, doomed)
	}
	require.NoError(t, check(func(*rollout.Status) {}))
	require.NoError(t, check(func(s *rollout.Status) { s.Name, s.Phase = "other", rollout.Rolling }))
	require.Error(t, check(func(s *rollout.Status) { s.Phase = rollout.Rolling }))
	require.Error(t, check(func(s *rollout.Status) { s.Members[0].Down = true }))
	require.Error(t, check(func(s *rollout.Status) { s.Members[0].Standing = rollout.Waiting }))
	require.Error(t, check(func(s *rollout.Status) { s.Problem = "no node matches" }))
}

func TestTheProxysOptions(t *testing.T) {
	withOptions(t, "https", "--dry-run --image caddy:2", func(_ *verbs, ctx *ucli.Context) {
		i, err := proxyIntent(ctx)
		require.NoError(t, err)
		require.True(t, i.DryRun)
		require.False(t, i.Yes)
	})
	withOptions(t, "https", "--acme-ca /dev/zero", func(_ *verbs, ctx *ucli.Context) {
		_, err := proxyIntent(ctx)
		require.ErrorContains(t, err, "up to 512 KiB")
	})
}
