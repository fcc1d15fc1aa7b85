package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

func TestProblemsComeWithAge(t *testing.T) {
	began := time.Now()
	waiting := func(cause plan.Cause) lag { return lag{gauges: gauges{waits: waits{}.next(began, cause, began)}} }
	for want, c := range map[string]struct {
		lag
		after time.Duration
	}{
		"60 days old; see":        {lag{gauges: gauges{released: began}}, 60 * day},
		"'nodectl upgrade'":       {lag{installed: began, status: control.Status{State: control.Unconfigured}}, 60 * day},
		"'make upgrade PULL=yes'": {lag{source: began, installed: began.Add(59 * day), status: control.Status{Manual: true}}, 60 * day},
		"its publisher has to":    {lag{source: began, gauges: gauges{released: began.Add(59 * day)}}, 60 * day},
		"check the daily job":     {lag{awaitsJob: true, installed: began, confirmed: began.Add(-day)}, 13 * day},
		"found it up to date":     {lag{awaitsJob: true, installed: began.Add(-20 * day), confirmed: began}, 13 * day},
		"over 8 days":             {waiting(plan.ForWindow), 8 * day},
		"over 6 hours":            {waiting(plan.ForHook), 6 * time.Hour},
		"n2 has held the re":      {lag{gauges: gauges{lock: lock.Holder{Name: "n2", Since: began}}}, 2 * time.Hour},
	} {
		require.Empty(t, c.findings(began.Add(c.after-time.Minute)), want)
		require.Contains(t, fmt.Sprint(c.findings(began.Add(c.after+time.Minute))), want)
	}
}

func TestANodeWarnsOfAStoppedJobAndOfOldSource(t *testing.T) {
	n := newWorld(t).node("a", "")
	problems := func() string {
		s, err := n.client.Status(t.Context())
		require.NoError(t, err)
		return fmt.Sprint(s.State, s.Problems)
	}
	confirm := func(age time.Duration) {
		n.write(config.ConfirmedFile, "", 0o644)
		require.NoError(t, os.Chtimes(n.dir+config.ConfirmedFile, time.Time{}, time.Now().Add(-age)))
	}
	confirm(14 * day)
	await(t, `^idlemap\[\]$`, problems)
	n.configure("REPOSITORY=")
	require.NoError(t, os.Remove(n.dir+"/etc/corebox/update-root.json"))
	await(t, `^unconfiguredmap\[upgrade job:no workstation`, problems)
	n.configure("REPOSITORY= UPDATES=off")
	await(t, `^unconfiguredmap\[\]$`, problems)
	confirm(day)
	n.configure("REPOSITORY=")
	n.write("usr/lib/corebox/source-date", "2026-01-31\n", 0o644)
	await(t, `^unconfiguredmap\[old release:1 is built from source of 2026-01-31, [^]]*PULL=yes'\]$`, problems)
}

func TestProblemsQuoteNoSecret(t *testing.T) {
	for topic, l := range map[string]lag{
		"update check": {checkErr: errors.New("cannot get https://a:hunter2@example.com/hunter2")},
		"updater":      {status: control.Status{Error: "a hook said hunter2"}},
		"update to 2":  {status: control.Status{Rejected: map[string]string{"2": "a check said hunter2"}}, failed: []string{"2"}},
	} {
		problems := byTopic(l.findings(time.Now()))
		require.Len(t, problems, 1)
		require.Contains(t, problems[topic], "'updatectl status'")
		require.NotContains(t, problems[topic], "hunter2")
	}
}

func TestOnlyAnOutageOfTheChannelMayPass(t *testing.T) {
	for err, mayPass := range map[error]bool{errors.New("the session has expired"): true, fmt.Errorf("it has %w", tufclient.ErrExpired): false} {
		found := lag{checkErr: err}.findings(time.Now())[0]
		require.Equal(t, mayPass, found.MayPass, err)
		require.Equal(t, finding.Warning, found.Severity)
		require.Equal(t, finding.OnNode("updatectl", "status"), found.Remedy.Next)
	}
}

func TestAFailureLastsUntilAVersionPasses(t *testing.T) {
	a := &agent{}
	failures := func() string { return fmt.Sprint(a.failures()) }
	failure := control.Event{Kind: "failed", Version: "3"}
	a.record.Rejected = map[string]string{"3": "boxd failed"}
	a.record.History = []control.Event{failure}
	a.record.Update = &update{From: "2"}
	for _, running := range []string{"2", "3", "4"} {
		a.slots.Running.Version = running
		require.Equal(t, "2[3]", failures(), "during an update, on %s", running)
	}
	a.record.Update = nil
	a.record.History = append(a.record.History, control.Event{Kind: "completed", Version: "4"})
	require.Equal(t, "4[]", failures())
	a.slots.Running.Version = "2"
	a.record.Rejected["4"] = wentBackTo + "2"
	require.Equal(t, "2[]", failures(), "after a rollback")
	a.record.History = append(a.record.History, failure)
	require.Equal(t, "2[3]", failures(), "after another failure")
}

func TestAVersionIsAsOldAsItsInstallation(t *testing.T) {
	a := &agent{Options: Options{Root: t.TempDir()}}
	a.slots.Running.Status = bootdisk.Good
	id, booted := a.Root+"/var/lib/corebox/machine-id", time.Date(2026, 3, 1, 0, 0, 0, 0, time.Local)
	require.NoError(t, os.MkdirAll(id, 0o755))
	require.NoError(t, os.Chtimes(id, booted, time.Unix(9, 0)))
	require.Zero(t, a.installed("1"))
	require.NoError(t, os.Chtimes(id, booted, booted))
	require.Equal(t, booted, a.installed("1"))
	a.record.History = []control.Event{
		{Kind: "failed", Version: "2", Time: booted},
		{Kind: "completed", Version: "2", Time: booted.Add(day)},
		{Kind: "completed", Version: "1", Time: booted.Add(2 * day)},
	}
	require.Equal(t, booted.Add(day), a.installed("2"))
	require.Equal(t, booted, a.installed("1"), "going back")
}

func TestATimeoutDoesNotBlameTheConfiguration(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "REBOOT_STRATEGY=off", func(h *Host) {
		h.Validate = func(context.Context, string) error { return context.DeadlineExceeded }
	})
	n.await("cannot check this node's configuration with 2")
}
