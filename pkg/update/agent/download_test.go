package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/release"
)

type damage func(w http.ResponseWriter, r *http.Request, payload []byte)

// spoil serves the payloads of at most limit bytes through d.
func (w *world) spoil(limit int, d damage) {
	intercept := func(out http.ResponseWriter, r *http.Request) bool {
		data, err := os.ReadFile(filepath.Join(w.repo.Dir, r.URL.Path))
		if err != nil || strings.HasSuffix(r.URL.Path, ".json") || len(data) > limit {
			return false
		}
		d(out, r, data)
		return true
	}
	w.intercept.Store(&intercept)
}

func damages() map[string]damage {
	return map[string]damage{
		"missing":   func(w http.ResponseWriter, r *http.Request, _ []byte) { http.NotFound(w, r) },
		"truncated": func(w http.ResponseWriter, _ *http.Request, b []byte) { _, _ = w.Write(b[:50]) },
		"corrupt":   func(w http.ResponseWriter, _ *http.Request, b []byte) { b[50]++; _, _ = w.Write(b) },
		"endless": func(w http.ResponseWriter, _ *http.Request, _ []byte) {
			for range 1 << 14 {
				if _, err := w.Write(bytes.Repeat([]byte{1}, 1<<16)); err != nil {
					return
				}
			}
		},
	}
}

func TestBadPayloads(t *testing.T) {
	for name, d := range damages() {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.spoil(100<<10, d) // the delta
			w.publish("2")
			n := w.node("a", "")
			n.updatesTo("2")
			n.await("falling back.*from a full payload")

			w.spoil(1<<30, d)
			full := stable()
			full.Deltas = 0
			w.add("3", 256<<10, full)
			n.await("^waiting: retrying.*error: cannot install 3.*running 2 good, other 1 good, next 2")
			w.intercept.Store(nil)
			n.updatesTo("3")
		})
	}
}

func TestResumeAfterReset(t *testing.T) {
	w := newWorld(t)
	full := stable()
	full.Deltas = 0
	w.add("2", 32<<20, full)
	w.spoil(1<<30, func(w http.ResponseWriter, r *http.Request, b []byte) {
		_, _ = w.Write(b[:len(b)*3/4])
		<-r.Context().Done()
	})
	n := w.node("a", "")
	await(t, `"offset":[1-9]`, func() string {
		text, _ := os.ReadFile(n.dir + "/state/" + recordFile)
		return string(text)
	})
	n.do(control.Command{Verb: "check"}, "") // a stalled download holds up no command
	n.stop()
	var ranges transcript
	record := func(_ http.ResponseWriter, r *http.Request) bool { ranges.add(r.Header.Get("Range")); return false }
	w.intercept.Store(&record)
	n.boot("1")
	n.updatesTo("2")
	await(t, `bytes=[1-9]\d{6}`, ranges.String)
}

func TestProxyAndMirrors(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	proxy := w.serve(func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Host != "second.invalid" {
			http.Error(out, "down", http.StatusBadGateway)
			return
		}
		http.FileServer(http.Dir(w.repo.Dir)).ServeHTTP(out, r)
	})
	n := w.node("a", "PROXY="+proxy+" REPOSITORY=http://user:secret@first.invalid")
	if n.await("^idle: the last check failed.*502"); strings.Contains(n.report(), "secret") {
		t.Error(n.report())
	}
	n.configure("PROXY=" + proxy + " REPOSITORY=http://first.invalid,http://second.invalid")
	n.updatesTo("2")
}

func TestBundle(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "REPOSITORY=")
	apply := control.Command{Verb: "apply", Bundle: n.dir + "/bundle"}
	n.do(apply, "no such file")
	_, err := w.repo.Bundle("2", apply.Bundle)
	require.NoError(t, err)
	require.NoError(t, os.Remove(n.dir+"/etc/corebox/update-root.json"))
	n.do(apply, "--root")

	apply.Root = filepath.Join(w.repo.Dir, release.RootFile)
	data, err := os.ReadFile(apply.Bundle)
	require.NoError(t, err)
	flipAndApply := func() {
		data[len(data)/2] ^= 1
		require.NoError(t, os.WriteFile(apply.Bundle, data, 0o600))
		n.do(apply, "")
	}
	flipAndApply()
	n.await("error: cannot install.*other  empty.*2 cancelled")
	flipAndApply()
	n.updatesTo("2")
}

func TestBundleWithADelta(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	w.publish("3")
	n := w.node("a", "REPOSITORY=")
	apply := control.Command{Verb: "apply", Bundle: n.dir + "/bundle"}
	bundle := func(from, version string) error {
		source, err := payload.Describe(filepath.Join(w.slots, from))
		require.NoError(t, err)
		_, err = w.repo.BundleFrom(source.RootHash, version, apply.Bundle)
		return err
	}
	require.ErrorContains(t, bundle("1", "3"), "it has no delta from")
	require.NoError(t, bundle("2", "3"))
	n.do(apply, "holds 0 signed payloads")

	require.NoError(t, bundle("1", "2"))
	n.do(apply, "")
	n.updatesTo("2")
	n.await("from a delta")
}

// TestBundleWithADeltaFromOtherBits has a source with the node's root hash, but another kernel image.
func TestBundleWithADeltaFromOtherBits(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REPOSITORY=")
	source, target := t.TempDir(), filepath.Join(w.slots, "2")
	require.NoError(t, disktest.MakeSlot(target, "2"))
	require.NoError(t, os.CopyFS(source, os.DirFS(filepath.Join(w.slots, "1"))))
	for _, dir := range []string{source, target} {
		kernel, err := os.ReadFile(dir + "/corebox.efi")
		require.NoError(t, err)
		kernel[len(kernel)/2] ^= 1
		require.NoError(t, os.WriteFile(dir+"/corebox.efi", kernel, 0o644))
	}
	var added manifest.Release
	w.sign(func() (err error) {
		added, err = w.repo.Add(t.Context(), target, release.AddOptions{From: []string{source}})
		return err
	})
	apply := control.Command{Verb: "apply", Bundle: n.dir + "/bundle"}
	_, err := w.repo.BundleFrom(added.Payloads[1].From, "2", apply.Bundle)
	require.NoError(t, err)
	n.do(apply, "")
	n.await("error: " + control.ErrDelta.Error() + ".*running 1 good.*2 cancelled")

	_, err = w.repo.Bundle("2", apply.Bundle)
	require.NoError(t, err)
	n.do(apply, "")
	n.updatesTo("2")
}

func TestOmahaDecidesAndTUFVerifies(t *testing.T) {
	w := newWorld(t)
	w.publish("2.0.0")
	w.publish("3.0.0")
	var offers, events transcript
	offers.add("9.0.0")
	server := w.serve(func(out http.ResponseWriter, r *http.Request) {
		request, err := omaha.ReadRequest(r.Body)
		if err != nil {
			return
		}
		app, versions := request.Apps[0], strings.Fields(offers.String())
		for _, raw := range app.Events {
			if e, ok := raw.Event(); ok {
				events.add(fmt.Sprintf("%s %d %s", app.Track, e.Kind, e.Reason))
			}
		}
		_, _ = io.WriteString(out, `<response protocol="3.0"><app appid="`+app.ID+`" status="ok"><event status="ok"/><updatecheck status="ok"><manifest version="`+versions[len(versions)-1]+`"/></updatecheck></app></response>`)
	})
	n := w.node("a", "OMAHA_GROUP=web OMAHA_URL="+server)
	n.await(`^idle: the repository has no signed release "9.0.0"`)
	offers.add("2.0.0")
	n.updatesTo("2.0.0")
	offers.add("3.0.0")
	n.rebootsInto("3.0.0")
	n.failsGate("no network", "2.0.0")
	await(t, fmt.Sprintf("web %d.*web %d.*web %d no network", omaha.DownloadStarted, omaha.Completed, omaha.Failed), events.String)
}
