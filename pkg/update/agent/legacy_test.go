//go:build full

package agent

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// publishLegacy publishes a version that looks as if it were built on corebox 0.2.0.
func (w *world) publishLegacy(version string) {
	dir := filepath.Join(w.slots, version)
	require.NoError(w.t, disktest.MakeSlot(dir, version))
	kernel, err := os.ReadFile(dir + "/corebox.efi")
	require.NoError(w.t, err)
	kernel = bytes.Replace(kernel, []byte("COREBOX_BIOS"), []byte("ANOTHER_NAME"), 1)
	require.NoError(w.t, os.WriteFile(dir+"/corebox.efi", kernel, 0o644))
	w.sign(func() error {
		_, err := w.repo.Add(w.t.Context(), dir, stable())
		return err
	})
}

func TestLegacyTargetIsLockedUnderTheMachineID(t *testing.T) {
	w := newWorld(t)
	var calls transcript
	n := w.fleetLockNode(&calls, func() int { return http.StatusOK })
	w.publishLegacy("2")
	n.rebootsInto("2")
	await(t, "^(pre-reboot "+machineID+"\n)+$", calls.String)
}

func TestLegacyRecallWithHooksWaitsForTheOperator(t *testing.T) {
	w := newWorld(t)
	w.publishLegacy("2")
	w.publish("3")
	var calls transcript
	locking := w.fleetLockNode(&calls, func() int { return http.StatusOK })
	hooked, plain := w.node("hooked", ""), w.node("plain", "")
	for _, n := range []*node{locking, hooked, plain} {
		n.updatesTo("3")
	}
	await(t, "steady-state "+zincatiID+"\n$", calls.String)
	locking.addHooks()
	hooked.addHooks()

	w.rollBack("3", "")
	plain.rebootsInto("2")
	const deferred = "^waiting: the rollback to 2 would leave this node drained"
	locking.await(deferred)
	await(t, "^(pre-reboot "+zincatiID+"\n)+steady-state "+zincatiID+"\n$", calls.String)
	hooked.await(deferred)
	await(t, "^(absent|undrain 1 3 completed\n)$", hooked.read("calls"))

	hooked.do(control.Command{Verb: "reboot", Reboot: "now"}, "")
	hooked.rebootsInto("2")
	await(t, "drain 3 2\n$", hooked.read("calls"))
}
