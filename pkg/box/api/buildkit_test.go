package api

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	mockregistry "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/buildkit"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// A buildHost is an engine with BuildKit, and a registry that mirrors Docker Hub for it.
type buildHost struct {
	*testing.T
	api    *API
	mirror string
}

func newBuildHost(t *testing.T, config engine.Config) buildHost {
	t.Helper()
	mirror := httptest.NewServer(mockregistry.New(mockregistry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(mirror.Close)
	config.Log.Logger.SetOutput(io.Discard) // BuildKit keeps the first logger beyond its test
	e := enginetest.StartWith(t, config)
	client := &registry.Client{Store: e.Images, Policy: filepath.Join(t.TempDir(), "policy.json")}
	h := buildHost{t, &API{Engine: e, Registry: client, Builds: t.TempDir(), Log: config.Log, BuildKit: buildkit.New(e, client)}, mirror.Listener.Addr().String()}
	h.check(client.AddMirror(mirror.URL))
	t.Cleanup(func() { h.check(h.api.BuildKit.Close()) })
	return h
}

func (h buildHost) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h buildHost) ref(repository string) name.Reference {
	h.Helper()
	ref, err := name.ParseReference(h.mirror + "/" + repository)
	h.check(err)
	return ref
}

// publish pushes an image for several platforms, whose file /from has the text and the architecture.
func (h buildHost) publish(repository, text string) {
	h.Helper()
	var index v1.ImageIndex = empty.Index
	for _, architecture := range []string{image.Platform().Architecture, "s390x", "386", "arm"} {
		i := imagetest.Image(h, map[string]string{"from": text + " " + architecture})
		config, err := i.ConfigFile()
		h.check(err)
		if config.Architecture = architecture; architecture == "arm" {
			config.Variant = "v7"
		}
		i, err = mutate.ConfigFile(i, config)
		h.check(err)
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: i, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	h.check(remote.WriteIndex(h.ref(repository), index))
}

// build posts a context to /build?version=2 and expects a text in the response.
func (h buildHost) build(query, dockerfile, want string) {
	h.Helper()
	h.post("version=2&"+query, map[string]string{"Dockerfile": dockerfile, "file": "content"}, want)
}

// post is build for any builder and context.
func (h buildHost) post(query string, context map[string]string, want string) {
	h.Helper()
	files, dockerfile := imagetest.Layer(h, context), context["Dockerfile"]
	w := httptest.NewRecorder()
	h.api.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/build?"+query, bytes.NewReader(files)))
	if got := w.Body.String(); !strings.Contains(got, want) {
		h.Fatalf("%s\n%s\ngot: %s\nwant: %s", query, dockerfile, got[max(0, len(got)-600):], want)
	}
}

// holds expects a file in one of the layers of an image.
func (h buildHost) holds(tag, file, want string) {
	h.Helper()
	store := h.api.Engine.Images
	i, err := store.Find(tag)
	h.check(err)
	var got []byte
	for _, diff := range i.Config.RootFS.DiffIDs {
		if content, err := os.ReadFile(filepath.Join(store.Layer(diff), file)); err == nil {
			got = content
		}
	}
	if string(got) != want {
		h.Fatalf("%s of %s is %q, want %q", file, tag, got, want)
	}
}

const builtImage = `{"id":"moby.image.id","aux":{"ID":"sha256:`

// TestBuildKitBaseImages checks that BuildKit gets its images the way a pull does.
func TestBuildKitBaseImages(t *testing.T) {
	h, native := newBuildHost(t, enginetest.Config(t)), image.Platform().Architecture
	h.publish("library/base", "one")
	h.build("t=made&t=other:1", "FROM base\nCOPY file /", builtImage)
	h.holds("made", "from", "one "+native)
	h.holds("other:1", "file", "content")

	h.publish("library/base", "two")
	h.build("t=made", "FROM base", builtImage)
	h.holds("made", "from", "one "+native)
	h.build("t=made&pull=1", "FROM base", builtImage)
	h.holds("made", "from", "two "+native)

	h.build("t=cross", "FROM --platform=linux/s390x base AS far\nFROM base\nCOPY --from=far /from /far", builtImage)
	h.holds("cross", "far", "two s390x")
	h.holds("cross", "from", "two "+native)
	h.holds("base", "from", "two "+native)

	// The host also runs one of these, so their images would pass for its own.
	base, err := h.api.Engine.Images.Find("base")
	h.check(err)
	for _, narrow := range []string{"386", "arm"} {
		h.build("t=narrow&platform=linux/"+narrow, "FROM base", builtImage)
		h.holds("narrow", "from", "two "+narrow)
		h.build("t=pinned", "FROM "+base.Digests[0], builtImage)
		h.holds("pinned", "from", "two "+native)
	}

	pushed := h.ref("pushed").String()
	push := url.Values{"t": {pushed}, "outputs": {`[{"Type":"image","Attrs":{"push":"true"}}]`}, "buildargs": {`{"BUILDKIT_INLINE_CACHE":"1"}`}}
	const dockerfile = "FROM base\nCOPY file /pushed"
	h.build(push.Encode(), dockerfile, builtImage)
	first, err := h.api.Engine.Images.Find(pushed)
	h.check(err)
	elsewhere := newBuildHost(t, enginetest.Config(t))
	elsewhere.api.Registry.Mirrors = h.api.Registry.Mirrors
	elsewhere.build(url.Values{"t": {"cached"}, "cachefrom": {`["` + pushed + `"]`}}.Encode(), dockerfile, builtImage)
	second, err := elsewhere.api.Engine.Images.Find("cached")
	h.check(err)
	if last := len(first.Config.History) - 1; !slices.Equal(first.Config.RootFS.DiffIDs, second.Config.RootFS.DiffIDs) || !first.Config.History[last].Created.Equal(second.Config.History[last].Created.Time) {
		t.Errorf("--cache-from built anew: %v, then %v", first.Config.History, second.Config.History)
	}

	h.publish("unsigned", "refused")
	h.check(os.WriteFile(h.api.Registry.Policy, []byte(`{"default": [{"type": "reject"}]}`), 0o600))
	unsigned := h.ref("unsigned").String()
	for _, dockerfile := range []string{"FROM " + unsigned, "FROM base\nCOPY --from=" + unsigned + " /from /", "# syntax=" + unsigned + "\nFROM base"} {
		h.build("", dockerfile, "policy")
	}
}

func TestBuildKitRefuses(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	for _, test := range []struct{ query, want string }{
		{"target=missing", `target stage \"missing\" could not be found`},
		{"dockerfile=Missing", "failed to read dockerfile"},
		{"networkmode=lan", "not supported by buildkit"},
		{"extrahosts=db", "invalid extra host"},
		{"remote=client-session", "needs a session"},
		{"outputs=[", "invalid outputs"},
		{"outputs=" + url.QueryEscape(`[{"Type":"magic"}]`), `exporter \"magic\" could not be found`},
		{"t=a@sha256:" + strings.Repeat("0", 64), "must not contain a digest"},
	} {
		h.build(test.query, "FROM busybox", test.want)
	}

	for query, want := range map[string]string{
		"t=a@sha256:" + strings.Repeat("0", 64): "must not contain a digest", "outputs=" + url.QueryEscape(`[{"Type":"local"}]`): "outputs require BuildKit", "securityopt=a": "not supported",
	} {
		h.post("version=1&"+query, map[string]string{"Dockerfile": "FROM busybox"}, want)
	}
	h.build("", "FROM busybox\nRUN --device=example.com/gpu=all,required true", "CDI device support is disabled")

	remapped := enginetest.Config(t)
	remapped.Users = &engine.UserRange{First: 100000, Size: 65536}
	h = newBuildHost(t, remapped)
	h.build("", "FROM busybox", "BuildKit does not support --userns-remap")
	if got := h.api.builderVersion(); got != "1" {
		t.Errorf("with --userns-remap, clients are told to use builder %s", got)
	}
}

// TestBuildLeavesFreeSpace gives both builders more than fits on their disk.
func TestBuildLeavesFreeSpace(t *testing.T) {
	config := enginetest.Config(t)
	small := filepath.Join(config.Root, "buildkit")
	if err := errors.Join(os.Mkdir(small, 0o700), unix.Mount("small", small, "tmpfs", 0, "size=8m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	h := newBuildHost(t, config)
	h.api.Builds = filepath.Join(small, "classic")
	big := strings.Repeat("x", 9<<20)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, big) }))
	defer server.Close()
	for _, version := range []string{"version=1", "version=2"} {
		h.post(version, map[string]string{"Dockerfile": "FROM busybox", "big": big}, "free for images")
		h.post(version, map[string]string{"Dockerfile": "FROM scratch\nADD " + server.URL + "/big /"}, "free for images")
	}
}

func TestPruneRequest(t *testing.T) {
	for _, test := range []struct {
		filters, want string
		age           time.Duration
	}{
		{`{"until":["90m"]}`, "", 90 * time.Minute},
		{`{"until":["400"]}`, "", 600 * time.Second},
		{`{"type":["regular"],"id":["a,b"]}`, `id~="a,b",type=="regular"`, 0},
		{`{"label":["a=b"]}`, "label", 0},
		{`{"until":["soon"]}`, "invalid filter until=soon: it is a duration such as 24h, or a timestamp", 0},
		{`{"id":["a","b"]}`, "filter id takes only one value", 0},
	} {
		request, err := pruneRequest(httptest.NewRequest(http.MethodPost, "/build/prune?filters="+url.QueryEscape(test.filters), nil), time.Unix(1000, 0))
		got := strings.Join(request.GetFilter(), " ")
		if err != nil {
			got = err.Error()
		}
		if age := time.Duration(request.GetKeepDuration()); got != test.want || age != test.age {
			t.Errorf("%s: %q and %v, want %q and %v", test.filters, got, age, test.want, test.age)
		}
	}
}
