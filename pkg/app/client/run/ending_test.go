package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func failedDeploy(reason string) ending {
	e := ending{verb: plan.Deploy}
	e.status.Name, e.status.Target.Number, e.status.Failure = "shop", 2, &rollout.Failure{Node: "n1", Reason: reason}
	return e
}

func TestAFailedDeployEndsWithItsFirstCrashItsDataAndTheNextCommand(t *testing.T) {
	e := failedDeploy("service web keeps restarting")
	e.output = project.Output{Service: "web", FirstCrash: "migrating\nerror: no column tagg\nbye\n", Text: "error: column note exists\n"}
	e.hasData, e.wayBack = true, "'appctl restore' brings back the data"
	require.Equal(t, `cause: service web keeps restarting
  web | error: no column tagg
data: was not put back, so whatever revision 2 has written stays
  'appctl restore' brings back the data
next: see 'appctl logs -p shop', correct the cause, and run 'appctl deploy -p shop' again`, e.String())
}

func TestOnlyTheNodeSaysThatTheDataOfAnUpgradeIsBack(t *testing.T) {
	const outcome = "the old version is back with its data"
	e := failedDeploy("service web has exited; " + outcome + "; not everything was reverted: db is down")
	e.status.IsTransaction, e.hasData = true, true
	require.Contains(t, e.String(), "cause: "+e.status.Failure.Reason+"\nnext: ")
	e.outcome = outcome
	require.Contains(t, e.String(), "cause: service web has exited\ndata: "+outcome+"; not everything was reverted: db is down\nnext: ")
	e.status.IsTransaction = false // so the outcome is that of an earlier attempt
	require.Contains(t, e.String(), "\ndata: was not put back")
}

func TestTheNextCommandFitsTheFailure(t *testing.T) {
	e := failedDeploy("service web has exited")
	e.verb = plan.Rollback
	require.Contains(t, e.String(), "\ndata: no service keeps any in a volume or a directory\nnext: see 'appctl logs -p shop', and choose another revision")
	e.advice = "; run 'chmod a+r' on that file"
	require.Contains(t, e.String(), "\nnext: run 'chmod a+r' on that file")
}

func TestTheLineThatIsRepeatedIsNoFrameOfAStack(t *testing.T) {
	for output, want := range map[string]string{
		"":                  "",
		"starting\nbye\n\n": "bye",
		"Traceback (most recent call last):\n  File \"app.py\", line 1\nKeyError: 'DB'\n":            "KeyError: 'DB'",
		"Error: connect ECONNREFUSED\n    at onError (net.js:1)\n\nNode.js v26.0.0\n":                "Error: connect ECONNREFUSED",
		"panic: nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/errors.go:9\nexit status 2\n": "panic: nil map",
	} {
		require.Equal(t, want, tellingLine(output))
	}
}

func TestARecoveryDoesNotWarnOfTheRecordsThatItAsksToChange(t *testing.T) {
	var warnings []string
	r := Runner{MovedDomains: []string{"shop.test"}, Warn: func(line string) { warnings = append(warnings, line) }}
	about := func(kind finding.Kind, domain string) finding.Finding {
		return finding.Finding{Kind: kind, Subject: finding.Subject{Domain: domain}, Cause: domain}
	}
	others := []finding.Finding{about(finding.Records, "shop.test/api"), about(finding.Records, "wiki.test"), about(finding.Domain, "shop.test")}
	require.NoError(t, r.report(&facts.Change{}, plan.Plan{}, verdict{others: others}))
	require.Len(t, warnings, 2)
	require.NotContains(t, strings.Join(warnings, " "), "/api")
}
