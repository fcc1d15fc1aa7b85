package api

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	fake "github.com/google/go-containerregistry/pkg/registry"
	"github.com/moby/moby/api/pkg/authconfig"
	"github.com/moby/moby/api/types/image"
	apiregistry "github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// serveRegistry starts a registry that lets "me" in, with the password "secret", and returns its
// address.
func serveRegistry(t *testing.T) string {
	images := fake.New(fake.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "me" || password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if r.URL.Path == "/v1/search" {
			fmt.Fprintf(w, `{"results": [{"name": "%[1]s", "star_count": 9, "is_official": true}, {"name": "other/%[1]s", "star_count": 1}]}`, r.FormValue("q"))
			return
		}
		images.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

// registry brings an image to a registry and back.
func (m *moby) registry(t *testing.T) {
	ctx, host := t.Context(), serveRegistry(t)
	name := host + "/tools/box:1"
	me := need(authconfig.Encode(apiregistry.AuthConfig{Username: "me", Password: "secret"}))(t)
	if status := need(m.RegistryLogin(ctx, client.RegistryLoginOptions{ServerAddress: host, Username: "me", Password: "secret"}))(t).Auth.Status; status != "Login Succeeded" {
		t.Errorf("login: %s", status)
	}
	if _, err := m.RegistryLogin(ctx, client.RegistryLoginOptions{ServerAddress: host, Username: "me", Password: "wrong"}); !errdefs.IsUnauthorized(err) {
		t.Errorf("login with a wrong password: %v", err)
	}

	m.importImage(t, name, map[string]string{"file": "of the registry"})
	id := need(m.ImageInspect(ctx, name))(t).ID
	if err := need(m.ImagePush(ctx, name, client.ImagePushOptions{}))(t).Wait(ctx); err == nil {
		t.Error("a stranger could push")
	}
	if err := need(m.ImagePush(ctx, name, client.ImagePushOptions{RegistryAuth: me}))(t).Wait(ctx); err != nil {
		t.Fatal(err)
	}
	there := need(m.DistributionInspect(ctx, name, client.DistributionInspectOptions{EncodedRegistryAuth: me}))(t)
	if len(there.Platforms) != 1 || there.Platforms[0].OS != "linux" {
		t.Errorf("the registry has %+v", there)
	}
	if removed := need(m.ImageRemove(ctx, name, client.ImageRemoveOptions{}))(t).Items; !slices.Contains(removed, image.DeleteResponse{Deleted: id}) {
		t.Errorf("removed %+v", removed)
	}
	if err := need(m.ImagePull(ctx, name, client.ImagePullOptions{RegistryAuth: me}))(t).Wait(ctx); err != nil {
		t.Fatal(err)
	}
	if back := need(m.ImageInspect(ctx, name))(t); back.ID != id || len(back.RepoDigests) != 1 || !strings.HasSuffix(back.RepoDigests[0], there.Descriptor.Digest.String()) {
		t.Errorf("%s with digest %s came back as %+v", id, there.Descriptor.Digest, back)
	}
	// Without a tag, all are meant.
	need(m.ImageTag(ctx, client.ImageTagOptions{Source: name, Target: host + "/tools/box:2"}))(t)
	if err := need(m.ImagePush(ctx, host+"/tools/box", client.ImagePushOptions{All: true, RegistryAuth: me}))(t).Wait(ctx); err != nil {
		t.Fatal(err)
	}
	need(m.ImageRemove(ctx, id, client.ImageRemoveOptions{Force: true}))(t)
	if err := need(m.ImagePull(ctx, host+"/tools/box", client.ImagePullOptions{All: true, RegistryAuth: me}))(t).Wait(ctx); err != nil {
		t.Fatal(err)
	}
	if back := need(m.ImageInspect(ctx, name))(t); len(back.RepoTags) != 2 {
		t.Errorf("all tags came back as %v", back.RepoTags)
	}

	for what, err := range map[string]error{
		"an image that the registry has not": failure(m.ImagePull(ctx, host+"/tools/missing", client.ImagePullOptions{RegistryAuth: me})),
		"an image for others":                failure(m.ImagePull(ctx, name, client.ImagePullOptions{})),
	} {
		if !errdefs.IsNotFound(err) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := m.DistributionInspect(ctx, name, client.DistributionInspectOptions{}); !errdefs.IsUnauthorized(err) {
		t.Errorf("what the registry has, for a stranger: %v", err)
	}

	for _, test := range []struct {
		o    client.ImageSearchOptions
		want string
	}{
		{client.ImageSearchOptions{}, "box other/box"},
		{client.ImageSearchOptions{Filters: client.Filters{}.Add("stars", "2")}, "box"},
		{client.ImageSearchOptions{Filters: client.Filters{}.Add("is-official", "false")}, "other/box"},
	} {
		var got []string
		test.o.RegistryAuth = me
		for _, found := range need(m.ImageSearch(ctx, host+"/box", test.o))(t).Items {
			got = append(got, found.Name)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("search %+v: %v, want %s", test.o.Filters, got, test.want)
		}
	}
}

// importImage makes an image of files.
func (m *moby) importImage(t *testing.T, name string, files map[string]string, changes ...string) {
	t.Helper()
	source := client.ImageImportSource{SourceName: "-", Source: bytes.NewReader(imagetest.Layer(t, files))}
	made := need(m.ImageImport(t.Context(), source, name, client.ImageImportOptions{Message: "by hand", Changes: changes}))(t)
	defer made.Close()
	if text := readAll(t, made); !strings.Contains(text, `"status":"sha256:`) {
		t.Fatalf("import %s: %s", name, text)
	}
}

func (m *moby) images(t *testing.T) {
	ctx := t.Context()
	m.importImage(t, "first:1", map[string]string{"file": "one"}, "LABEL kind=imported", "CMD [\"/file\"]", "USER 5")
	first := need(m.ImageInspect(ctx, "first:1"))(t)
	if c := first.Config; c.Labels["kind"] != "imported" || c.User != "5" || !slices.Equal(c.Cmd, []string{"/file"}) || first.Size == 0 || len(first.RootFS.Layers) != 1 || first.GraphDriver == nil {
		t.Errorf("imported %+v, %+v", first, c)
	}
	if h := need(m.ImageHistory(ctx, "first:1"))(t).Items; len(h) != 1 || h[0].ID != first.ID || h[0].Comment != "by hand" || h[0].Size == 0 {
		t.Errorf("history: %+v", h)
	}
	if code, config := m.ask(t, "GET", "/blobs/"+first.ID); code != 200 || !strings.Contains(config, first.RootFS.Layers[0]) {
		t.Errorf("the blob of its config: %d, %s", code, config)
	}
	need(m.ImageTag(ctx, client.ImageTagOptions{Source: "first:1", Target: "second"}))(t)
	m.importImage(t, "third", map[string]string{"file": "three"}, "LABEL kind=imported")

	for _, test := range []struct {
		name, value, want string
	}{
		{"reference", "first", "first:1"}, {"reference", "*:1", "first:1"}, {"label", "kind=imported", "first:1 second:latest third:latest"},
		{"label", "kind=other", ""}, {"dangling", "true", ""}, {"since", "first:1", "third:latest"}, {"before", "third", "first:1 second:latest"},
	} {
		var got []string
		for _, i := range need(m.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("label", "kind").Add(test.name, test.value)}))(t).Items {
			got = append(got, i.RepoTags...)
		}
		if slices.Sort(got); strings.Join(got, " ") != test.want {
			t.Errorf("images with %s=%s: %v, want %s", test.name, test.value, got, test.want)
		}
	}

	for _, names := range [][]string{{"first:1"}, {"first:1", "third"}} {
		saved := need(m.ImageSave(ctx, names))(t)
		archive := need(io.ReadAll(saved))(t)
		for _, name := range names {
			need(m.ImageRemove(ctx, name, client.ImageRemoveOptions{}))(t)
		}
		loaded := need(m.ImageLoad(ctx, bytes.NewReader(archive)))(t)
		if text := readAll(t, loaded); strings.Count(text, "Loaded image: ") != len(names) {
			t.Errorf("saved %v, loaded %s", names, text)
		}
		loaded.Close()
		if back := need(m.ImageInspect(ctx, names[0]))(t); back.ID != first.ID {
			t.Errorf("saved %s, loaded %s", first.ID, back.ID)
		}
	}
	if code, body := m.ask(t, http.MethodGet, "/images/first:1/get"); code != http.StatusOK || !strings.Contains(body, "manifest.json") {
		t.Errorf("one image: %d, %d bytes", code, len(body))
	}
	if _, err := m.ImageSave(ctx, []string{"missing"}); !errdefs.IsNotFound(err) {
		t.Errorf("a missing image was saved: %v", err)
	}

	user := m.create(t, "user", "true", func(o *client.ContainerCreateOptions) { o.Config.Image = "third" })
	if _, err := m.ImageRemove(ctx, "third", client.ImageRemoveOptions{}); !errdefs.IsConflict(err) {
		t.Errorf("an image with a container was removed: %v", err)
	}
	need(m.ContainerRemove(ctx, user, client.ContainerRemoveOptions{}))(t)
	if left := need(m.ImageRemove(ctx, "second", client.ImageRemoveOptions{}))(t).Items; len(left) != 1 || left[0].Untagged != "second:latest" {
		t.Errorf("one name of two: %+v", left)
	}
	pruned := need(m.ImagePrune(ctx, client.ImagePruneOptions{Filters: client.Filters{}.Add("dangling", "false").Add("label", "kind=imported")}))(t).Report
	deleted := slices.DeleteFunc(pruned.ImagesDeleted, func(d image.DeleteResponse) bool { return d.Deleted == "" })
	if len(deleted) != 2 || pruned.SpaceReclaimed == 0 {
		t.Errorf("pruned %+v", pruned)
	}
	if _, err := m.ImageInspect(ctx, first.ID); !errdefs.IsNotFound(err) {
		t.Errorf("after the removal: %v", err)
	}
}

// build makes an image of a Dockerfile, and one of a container.
func (m *moby) build(t *testing.T) {
	ctx := t.Context()
	run := func(o client.ImageBuildOptions) string {
		t.Helper()
		files := map[string]string{"other": "FROM busybox AS first\nLABEL step=1\nARG WHO\nRUN echo $WHO > /made; cat /etc/hosts >> /made\nFROM scratch\n"}
		o.Dockerfile, o.Target, o.Remove = "other", "first", true
		made := need(m.ImageBuild(ctx, bytes.NewReader(imagetest.Layer(t, files)), o))(t).Body
		defer made.Close()
		return readAll(t, made)
	}
	who := "me"
	o := client.ImageBuildOptions{Tags: []string{"built:1", "built:2"}, BuildArgs: map[string]*string{"WHO": &who}, Labels: map[string]string{"built": "yes"}, ExtraHosts: []string{"a.test:10.1.1.1", "b.test:10.1.1.2"}}
	if text := run(o); !strings.Contains(text, "Successfully tagged built:2") {
		t.Fatal(text)
	}
	if text := run(o); !strings.Contains(text, "Using cache") {
		t.Errorf("a second time: %s", text)
	}
	if report := need(m.BuildCachePrune(ctx, client.BuildCachePruneOptions{All: true}))(t).Report; report.SpaceReclaimed == 0 {
		t.Errorf("the cache: %+v", report)
	}
	if text := run(o); strings.Contains(text, "Using cache") {
		t.Errorf("the cache was forgotten, and used: %s", text)
	}
	if _, err := m.ImageBuild(ctx, bytes.NewReader(imagetest.Layer(t, map[string]string{"Dockerfile": "FROM scratch"})), client.ImageBuildOptions{Target: "x"}); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a missing stage: %v", err)
	}

	id := m.start(t, "builder", "cat /made; echo more > /more", func(o *client.ContainerCreateOptions) { o.Config.Image = "built:1" })
	exit(m.ContainerWait(ctx, id, client.ContainerWaitOptions{}))
	log := need(m.ContainerLogs(ctx, id, client.ContainerLogsOptions{ShowStdout: true}))(t)
	defer log.Close()
	if text := apart(t, log); !strings.HasPrefix(text, "me\n") || !strings.Contains(text, "10.1.1.1\ta.test") || !strings.Contains(text, "10.1.1.2\tb.test") {
		t.Errorf("the image has made %q", text)
	}
	made := need(m.ContainerCommit(ctx, id, client.ContainerCommitOptions{Reference: "kept:1", Comment: "why", Author: "who", Changes: []string{"CMD cat /more", "ENV A=b"}}))(t)
	kept := need(m.ImageInspect(ctx, "kept:1"))(t)
	if kept.ID != made.ID || kept.Author != "who" || kept.Comment != "why" || !slices.Contains(kept.Config.Env, "A=b") || kept.Config.Labels["built"] != "yes" {
		t.Errorf("committed %s: %+v", made.ID, kept)
	}
	need(m.ContainerRemove(ctx, id, client.ContainerRemoveOptions{}))(t)

	// The steps of a build are images that only those see who ask for all. They go with the last
	// one that was built on them.
	steps := client.Filters{}.Add("label", "step")
	list := func(all bool) []image.Summary {
		return need(m.ImageList(ctx, client.ImageListOptions{All: all, SharedSize: true, Filters: steps}))(t).Items
	}
	if some, all := list(false), list(true); len(some) != 3 || len(all) <= 3 || some[0].SharedSize <= 0 { // the third is of the time before the cache was forgotten
		t.Errorf("images: %+v, with steps: %+v", some, all)
	}
	for _, test := range []struct {
		name string
		goes bool
	}{{"built:1", false}, {"built:2", false}, {"kept:1", true}} {
		removed := need(m.ImageRemove(ctx, test.name, client.ImageRemoveOptions{PruneChildren: true}))(t).Items
		if last := removed[len(removed)-1]; (last.Deleted != "") != test.goes || removed[0].Untagged != test.name {
			t.Errorf("with %s went %+v", test.name, removed)
		}
	}
	need(m.ImagePrune(ctx, client.ImagePruneOptions{Filters: steps}))(t)
	if left := list(true); len(left) > 0 {
		t.Errorf("of the builds stay %+v", left)
	}
}
