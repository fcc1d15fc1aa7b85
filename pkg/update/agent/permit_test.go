package agent

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// joinCluster serves noded's socket. It refuses the permit while the file migration exists, and returns the calls about the permit.
func (n *node) joinCluster() (calls func() string) {
	n.write("var/lib/corebox/cluster/state.json", "{}", 0o644)
	require.NoError(n.t, os.MkdirAll(filepath.Dir(n.dir+drainer.Socket), 0o755))
	listener, err := net.Listen("unix", n.dir+drainer.Socket)
	require.NoError(n.t, err)
	var mu sync.Mutex
	var log string
	server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		responses := map[string]string{drainer.RedundantPath: `{"ids":["web"]}`, drainer.SettlePath: "{}", drainer.CheckPath: "[]", drainer.AskPath: "null"}
		if n.read("migration")() != "absent" {
			responses[drainer.AskPath] = `{"reason":"for the migration of shop/db","passes":true}`
			responses[drainer.MigrationPath] = `"the migration of shop/db"`
		}
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(r.URL.Path, drainer.PermitPaths) {
			log += path.Base(r.URL.Path) + map[string]string{"true": "-repair"}[r.FormValue("repair")] + " "
		}
		_, _ = io.WriteString(out, responses[r.URL.Path]) // the updater would log a failure
	})}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	n.t.Cleanup(func() { require.NoError(n.t, server.Close()) })
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return log
	}
}

const waitsForMigration = "^waiting: the reboot waits for the migration of shop/db\nerror: \n"

func TestThePermitIsAskedForAgainAfterTheHooks(t *testing.T) {
	w := newWorld(t)
	var locks transcript
	n := w.fleetLockNode(&locks, func() int { return http.StatusOK })
	calls := n.joinCluster()
	n.write("etc/corebox/pre-reboot.d/slow", "#!/bin/sh\ncd "+n.dir+"; test -e once || touch once migration", 0o755)
	w.publish("2")
	n.await(waitsForMigration + "running 1 good, other 2 staged, next 1")
	await(t, "^ask ask ", calls)
	await(t, "steady-state", locks.String)
	require.Equal(t, "absent", n.read(updateHold)())
	require.NotContains(t, calls(), "return", "that would hide a long wait")
	await(t, `waiting_seconds{reason="permit"} [1-9]`, n.metrics)
	require.Empty(t, n.reboots)

	n.remove("migration")
	n.rebootsInto("2")
}

func TestOnlyForceRebootsDuringAMigration(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REBOOT_STRATEGY=off")
	calls := n.joinCluster()
	n.write("migration", "", 0o644)
	w.publish("2")
	n.await("next 2")
	n.do(control.Command{Verb: "reboot", Reboot: "now"}, "")
	n.await(waitsForMigration + ".*next 1")
	require.NotContains(t, calls(), "repair")
	n.do(control.Command{Verb: "reboot", Reboot: "force"}, "")
	n.rebootsInto("2")

	_, err := n.client.Do(t.Context(), control.Command{Verb: "rollback", Reboot: "now"})
	require.ErrorIs(t, err, errcode.Busy, "on trial")
	n.onDisk((*bootdisk.Disk).Bless)
	n.await("2 completed")
	n.do(control.Command{Verb: "rollback", Reboot: "now"}, "")
	n.await(waitsForMigration + "running 2 good, other 1 good, next 2")
	require.Contains(t, calls(), "ask-repair")
	n.do(control.Command{Verb: "rollback", Reboot: "force"}, "")
	n.rebootsInto("1")
}

func TestThePermitIsGivenBack(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REBOOT_DELAY=1h", func(h *Host) { h.Broadcast = func(string) int { return 1 } })
	calls := n.joinCluster()
	n.addHooks()
	n.write("busy", "a job is running", 0o644)
	w.publish("2")
	await(t, "^ask return ", calls)

	n.remove("busy")
	await(t, "ask (renew )+$", calls)
	n.do(control.Command{Verb: "pin", Value: "1"}, "")
	await(t, "renew return $", calls)
}

func TestANodeInNoClusterWaitsForAnUpgradeOfAnApplication(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	shop := projectdir.Local{Root: n.dir, Group: "shop"}
	require.NoError(t, os.MkdirAll(shop.Path(), 0o755))
	require.NoError(t, entrance.Write(shop, entrance.Closed))
	w.publish("2")
	n.await("^waiting: the reboot waits for the upgrade of shop\n")
	require.NoError(t, entrance.Write(shop, entrance.Open))
	n.rebootsInto("2")
}

func TestTheNodeGoesOnAfterTwoMinutesOfSilence(t *testing.T) {
	var p permitAsks
	now, silence := time.Unix(1, 0), errors.New("noded is not running")
	goesOn := func(after time.Duration, refusal *drainer.Refusal, err error) bool {
		now = now.Add(after)
		p.isHeld = p.judge(now, refusal, err) == ""
		return p.isHeld
	}
	require.False(t, goesOn(0, nil, silence))
	require.False(t, goesOn(119*time.Second, nil, silence))
	require.False(t, goesOn(time.Second, &drainer.Refusal{Reason: "for b"}, nil))
	require.False(t, goesOn(time.Minute, nil, silence), "a response has ended the silence")
	require.False(t, goesOn(day, nil, silence), "it has not asked meanwhile")
	require.True(t, goesOn(2*time.Minute, nil, silence))
	require.True(t, goesOn(time.Hour, nil, silence), "after slow hooks")
	require.False(t, goesOn(0, &drainer.Refusal{Reason: "for b"}, nil))
}

func TestThePauseAfterARefusal(t *testing.T) {
	p := permitAsks{refusedSince: time.Unix(0, 0), last: time.Unix(29, 0)}
	require.Equal(t, 2*time.Second, p.pause(config.Auto))
	require.Equal(t, 5*time.Minute, p.pause(config.FleetLock))
	p.last = time.Unix(30, 0)
	require.Equal(t, 15*time.Second, p.pause(config.Auto))
}

func TestARollbackOnTrialNeedsNoNodedToFindAMigration(t *testing.T) {
	a := &agent{Options: Options{Root: t.TempDir()}}
	shop := projectdir.Local{Root: a.Root, Group: "shop"}
	require.NoError(t, os.MkdirAll(shop.Path(), 0o755))
	require.NoError(t, a.checkNoMigration(t.Context()))
	require.NoError(t, entrance.Write(shop, entrance.Closed))
	err := a.checkNoMigration(t.Context())
	require.ErrorIs(t, err, errcode.Busy)
	require.ErrorContains(t, err, "the upgrade of shop")
}
