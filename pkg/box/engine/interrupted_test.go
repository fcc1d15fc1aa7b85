package engine_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestInterruptedCallsAreCompleted(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	change := func(c *engine.Container, fields string) {
		require.NoError(t, d.Change(c, func(r *engine.Record) { require.NoError(t, json.Unmarshal([]byte(fields), r)) }))
	}
	halfRemoved := create(t, d.Engine, nil, container.HostConfig{Binds: []string{"/data"}})
	change(halfRemoved, `{"Removing": {"Volumes": true}}`)
	startedSince := d.runWith("true")
	change(startedSince, `{"Removing": {"Volumes": true}}`)
	halfMade := create(t, d.Engine, nil, container.HostConfig{Binds: []string{"settings:/etc"}})
	change(halfMade, `{"Filled": false}`)
	require.NoError(t, d.Volumes.Remove("settings"))

	d.restart()
	eventually(t, "the removal is complete", func() bool { return len(d.List()) == 2 })
	require.NoDirExists(t, halfRemoved.Record().Mounts[0].Source)
	require.Equal(t, container.StateExited, d.named(startedSince.Record().ID).Record().Status)
	require.NoError(t, os.Mkdir(d.Volumes.Path("settings")+"/.corebox-filling", 0o700))
	follow(t, d.Engine, d.named(halfMade.Record().ID))
	require.FileExists(t, d.Volumes.Path("settings")+"/passwd")
}

func TestAContainerStopsWhenItsRecordCannotBeStored(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	policy := container.RestartPolicy{Name: container.RestartPolicyUnlessStopped}
	c := newPeer(t, d.Engine, "", container.HostConfig{NetworkMode: "none", RestartPolicy: policy}).Container
	require.NoError(t, d.CloseDatabase())
	require.NoError(t, d.KillNow(c))
	require.Equal(t, container.StateExited, c.Record().Status)

	d.restart()
	r := d.named(c.Record().ID).Record()
	require.True(t, r.Stopped)
	require.Equal(t, container.StateExited, r.Status)
}
