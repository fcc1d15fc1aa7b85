package agent

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (w *world) rollBack(version, to string) {
	w.t.Helper()
	w.sign(func() error {
		return w.repo.Rollback(version, release.RollbackOptions{To: to, Reason: "it loses data"})
	})
}

func TestWithdrawalIsPermanent(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REBOOT_STRATEGY=off")
	w.publish("2")
	n.await("2 starts at the next reboot")
	stale := &release.Repository{Dir: t.TempDir(), Keys: w.repo.Keys, Now: func() time.Time { return time.Now().Add(time.Hour) }}
	require.NoError(t, os.CopyFS(stale.Dir, os.DirFS(w.repo.Dir)))
	bundle := n.dir + "/bundle"
	_, err := stale.Bundle("2", bundle)
	require.NoError(t, err)
	w.sign(func() error { return w.repo.Withdraw("2", "it loses data") })
	n.await("2 cancelled withdrawn: it loses data")

	w.sign(func() error { return stale.Promote("1", release.Schedule{Channels: []string{"beta"}}) })
	serveStale := func(out http.ResponseWriter, r *http.Request) bool {
		http.FileServer(http.Dir(stale.Dir)).ServeHTTP(out, r)
		return true
	}
	w.intercept.Store(&serveStale)
	n.boot("1")
	n.do(control.Command{Verb: "check"}, "")
	n.await("^idle: up to date")
	n.do(control.Command{Verb: "apply", Value: "2"}, "2 was withdrawn: it loses data")
	n.do(control.Command{Verb: "apply", Bundle: bundle}, "2 was withdrawn: it loses data")
	w.node("never saw it", "").rebootsInto("2")
}

func TestFleetRollback(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "")
	n.updatesTo("2")
	w.publish("3")
	n.updatesTo("3")

	w.spoil(1<<30, damages()["missing"]) // the other slot has all that it takes
	n.configure("REBOOT_STRATEGY=window REBOOT_WINDOW=" + time.Now().UTC().Add(6*time.Hour).Format("15:04") + " 1h")
	w.rollBack("3", "")
	n.await("^waiting: outside the reboot window.*2 started the publisher's rollback from 3")
	n.configure("")
	n.rebootsInto("2")
	n.failsGate("no network", "3")
	n.await("^idle: 3 was rolled back to 2, which was rejected on this node.*error: the running version was withdrawn")

	w.intercept.Store(nil)
	w.sign(func() error { return w.repo.Withdraw("2", "no network") })
	w.rollBack("3", "1")
	n.updatesTo("1")
	n.await("^idle: up to date\nerror: \n.*1 completed the publisher's rollback from 3")
	n.do(control.Command{Verb: "rollback"}, "3 was withdrawn: it loses data")
	n.do(control.Command{Verb: "rollback", Reboot: "force"}, "")
	n.rebootsInto("3")
}

func TestNodeTakesOnlyItsOwnPlatform(t *testing.T) {
	w := newWorld(t)
	addMetal := func(version string) {
		slot := payloadtest.SlotWith(t, version, nil, payloadtest.Extras{OSRelease: "VARIANT_ID=metal\n"})
		w.sign(func() error {
			_, err := w.repo.Add(t.Context(), slot, stable())
			return err
		})
	}
	plain, metal := w.node("plain", "UPDATES=off"), w.node("metal", "UPDATES=off")
	metal.write("usr/lib/os-release", "ARCHITECTURE=x86-64\nVARIANT_ID=metal\n", 0o644)
	metal.boot("1")
	available := func(n *node) string {
		s, err := n.client.Do(t.Context(), control.Command{Verb: "check"})
		require.NoError(t, err)
		return fmt.Sprintf("%s %s", s.Platform, s.Available)
	}

	w.publish("2")
	if got := available(metal); got != "x86-64/metal " {
		t.Errorf("the metal node sees %q", got)
	}
	metal.await("error: no update can arrive for the platform x86-64/metal")
	bundle := metal.dir + "/bundle"
	_, err := w.repo.Bundle("2", bundle)
	require.NoError(t, err)
	metal.do(control.Command{Verb: "apply", Bundle: bundle}, "it is for the platform x86-64/default")
	metal.do(control.Command{Verb: "apply", Value: "2"}, "no signed release")

	addMetal("3")
	if got := strings.Join([]string{available(plain), available(metal)}, ", "); got != "x86-64/default 2, x86-64/metal 3" {
		t.Errorf("the nodes see %s", got)
	}
	plain.do(control.Command{Verb: "apply", Value: "3"}, "no signed release")
}

func TestWhichNodesTakeSignedReleases(t *testing.T) {
	w := newWorld(t)
	plain, asks := w.node("plain", "UPDATES=off"), w.node("asks", "UPDATES=off\nSIGNED=yes")
	signed, leaves := w.node("signed", "UPDATES=off"), w.node("leaves", "UPDATES=off\nSIGNED=no")
	for _, n := range []*node{signed, leaves} {
		n.write("proc/cmdline", "quiet corebox.signed --\n", 0o644)
		n.boot("1")
	}
	sees := func(n *node, want string) {
		t.Helper()
		s, err := n.client.Do(t.Context(), control.Command{Verb: "check"})
		require.NoError(t, err)
		if got := s.Platform + " " + s.Available; got != want {
			t.Errorf("the node sees %q, want %q", got, want)
		}
	}
	w.publish("2")
	sees(signed, "x86-64/default 2") // as in a repository that has only signed releases

	w.sign(func() error {
		o := stable()
		o.Beside = true
		_, err := w.repo.Add(t.Context(), payloadtest.Slot(t, "3", nil), o)
		return err
	})
	sees(plain, "x86-64/default 2")
	sees(leaves, "x86-64/default 2")
	sees(signed, "x86-64/default-signed 3")
	sees(asks, "x86-64/default-signed 3")
	w.repo.Platform = manifest.DefaultPlatform
	w.sign(func() error { return w.repo.Withdraw("3", "broken") })
	sees(signed, "x86-64/default-signed ")
}

func TestStatusShowsTheChangesOfTheAvailableOrTheRunningRelease(t *testing.T) {
	var a agent
	a.slots.Running.Version = "2"
	for _, step := range [][2]string{{"1", "2"}, {"2", "3"}, {"3", "4"}} {
		a.source.manifest.Releases = append(a.source.manifest.Releases, manifest.Release{
			Image:   payload.Image{Version: step[1]},
			Changes: &manifest.Changes{Since: step[0], Packages: []manifest.Change{{Name: "libc6", From: "u" + step[0], To: "u" + step[1]}}},
		})
	}
	for available, want := range map[string]string{"": "[libc6 u1 -> u2]", "4": "[libc6 u2 -> u4]", "1": "[libc6 u2 -> u1]"} {
		if got := fmt.Sprint(a.changes(available).Packages); got != want {
			t.Errorf("with %q available: %s, want %s", available, got, want)
		}
	}
	if unknown := a.changes("9"); unknown != nil {
		t.Errorf("without a record: %+v", unknown)
	}
}

func TestVulnerabilityOfTheRunningVersionIsShown(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	w.sign(func() error {
		return w.repo.Advise([]release.Advisory{{Platform: manifest.DefaultPlatform, Version: "1", ID: "GO-2000-0001", Record: []byte("{}")}})
	})
	n.await("^idle: up to date.*vulnerable to GO-2000-0001")
}
