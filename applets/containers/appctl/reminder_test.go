package appctl

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func TestTheReminderSaysWhatTheCommandHasNot(t *testing.T) {
	shop := []overview.Problem{{Node: "n1", Group: "shop", Topic: "backup shop/db"}}
	for _, c := range []struct {
		ending
		reminds bool
	}{
		{ending{verb: "ls", hasActed: true}, true},
		{ending{verb: "logs", application: "shop", hasActed: true}, true},
		{ending{verb: "status", application: "shop", shown: []string{"backup shop/db"}}, false},
		{ending{verb: "status", application: "shop", shown: []string{"backup shop/db2"}}, true},
		{ending{verb: "backup", application: "shop", hasActed: true}, false},
		{ending{verb: "backup", application: "shop", hasActed: true, hasFailed: true}, false},
		{ending{verb: "backup", application: "shop"}, true},
		{ending{verb: "backup", application: "blog", hasActed: true}, true},
		{ending{verb: "rm", application: "shop", hasActed: true}, false},
		{ending{verb: "rm", application: "shop", hasActed: true, hasFailed: true}, true},
		{ending{verb: "backups"}, true},
		{ending{verb: "backups", hasActed: true}, false},
	} {
		require.Equal(t, c.reminds, c.line(shop, nil) != "", "%+v", c)
	}

	require.Empty(t, ending{}.line(nil, nil))
	require.Equal(t, "warning: the backup of the cluster is failing; see 'nodectl problems'", ending{}.line([]overview.Problem{{Topic: "backup of the cluster"}}, nil))
	overdue := []overview.Problem{{Node: "n2"}, {Node: "n1"}, {Node: "n2"}}
	require.Equal(t, "warning: the backup of shop/db is failing, and the OS of n1 (and 1 more) is overdue for fixes; see 'nodectl problems --context prod'",
		ending{context: "prod"}.line(shop, overdue))
}

func TestTheReminderComesLastAndKeepsTheResult(t *testing.T) {
	var stderr strings.Builder
	a := newVerbs(&cli.Call{Out: bufio.NewWriter(io.Discard), Err: &stderr}, nil)
	a.reminder = func(error) string { return "the line" }
	for _, silent := range []error{nil, cli.Exit(3)} {
		stderr.Reset()
		require.Equal(t, silent, a.remind(silent))
		require.Equal(t, "the line\n", stderr.String())
	}
	stderr.Reset()
	failure := cli.ExitWith(125, errors.New("it has failed"))
	result := a.remind(failure)
	require.ErrorIs(t, result, failure)
	require.EqualError(t, result, "it has failed\nthe line")
	require.Empty(t, stderr.String())
}
