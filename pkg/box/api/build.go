package api

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	apiregistry "github.com/moby/moby/api/types/registry"

	builder "github.com/corebox-os/corebox/pkg/box/build"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/image"
	"github.com/corebox-os/corebox/pkg/image/registry"
)

// build makes an image from a Dockerfile, with the classic builder.
func (a *API) build(w http.ResponseWriter, r *http.Request) error {
	if r.FormValue("version") == "2" {
		return invalid("BuildKit is not there: set DOCKER_BUILDKIT=0 to build with the classic builder")
	}
	if remote := r.FormValue("remote"); remote != "" {
		return invalid("cannot fetch the context from %s: send the files themselves", remote)
	}
	if flag(r, "squash") {
		return invalid("squash is not there: copy the files into a last stage that begins FROM scratch")
	}
	if text := r.FormValue("platform"); text != "" {
		if p, err := v1.ParsePlatform(text); err != nil || !image.Platform().Satisfies(v1.Platform{OS: p.OS, Architecture: p.Architecture}) {
			return invalid("cannot build for %s: this machine builds for %s", text, image.Platform())
		}
	}
	o, err := buildOptions(r)
	if err != nil {
		return err
	}
	auth, err := buildAuth(r)
	if err != nil {
		return err
	}
	p := newProgress(w)
	b := builder.Builder{Engine: a.Engine, Dir: a.Builds, Fetch: func(ctx context.Context, ref name.Reference) (*image.Image, error) {
		return a.Registry.Pull(ctx, ref, auth(ref.Context().RegistryStr()), image.Platform(), func(registry.Progress) {})
	}}
	var out io.Writer = stream{p}
	var held bytes.Buffer
	quiet := flag(r, "q")
	if quiet {
		out = &held
	}
	if strings.Contains(r.FormValue("cachefrom"), `"`) { // a list that is not empty
		o.Warnings = "[Warning] --cache-from is not there: the cache has what this machine has built\n"
	}
	o.Built = func(i *image.Image) { p.message(map[string]any{"aux": build.Result{ID: i.ID.String()}}) }
	made, err := b.Run(r.Context(), *o, r.Body, out)
	if err != nil {
		if held.Len() > 0 {
			stream{p}.Write(held.Bytes())
		}
		return p.fail(err)
	}
	if quiet {
		fmt.Fprintln(stream{p}, made.ID)
	}
	return nil
}

// A stream shows text as a client of the builder expects it.
type stream struct{ *progress }

func (s stream) Write(b []byte) (int, error) {
	s.message(jsonstream.Message{Stream: string(b)})
	return len(b), nil
}

func buildOptions(r *http.Request) (*builder.Options, error) {
	o := &builder.Options{Dockerfile: r.FormValue("dockerfile"), Target: r.FormValue("target"), NoCache: flag(r, "nocache"), Pull: flag(r, "pull")}
	o.Keep = r.FormValue("rm") != "" && !flag(r, "rm") && !flag(r, "forcerm")
	for parameter, to := range map[string]any{"buildargs": &o.Args, "labels": &o.Labels, "ulimits": &o.Host.Ulimits} {
		if text := r.FormValue(parameter); text != "" {
			if err := json.Unmarshal([]byte(text), to); err != nil {
				return nil, invalid("error reading %s: %v", parameter, err)
			}
		}
	}
	for _, tag := range r.Form["t"] {
		ref, err := image.Parse(tag)
		if err != nil {
			return nil, invalid("%v", err)
		}
		o.Names = append(o.Names, ref)
	}
	for parameter, to := range map[string]*int64{
		"memory": &o.Host.Memory, "memswap": &o.Host.MemorySwap, "cpushares": &o.Host.CPUShares, "cpuperiod": &o.Host.CPUPeriod, "cpuquota": &o.Host.CPUQuota, "shmsize": &o.Host.ShmSize,
	} {
		if text := r.FormValue(parameter); text != "" {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return nil, invalid("invalid %s: %s", parameter, text)
			}
			*to = n
		}
	}
	o.Host.CpusetCpus, o.Host.NetworkMode = r.FormValue("cpusetcpus"), container.NetworkMode(r.FormValue("networkmode"))
	for _, hosts := range r.Form["extrahosts"] {
		o.Host.ExtraHosts = append(o.Host.ExtraHosts, strings.Split(hosts, ",")...)
	}
	return o, nil
}

// buildAuth returns who the client is at each registry that a build may ask.
func buildAuth(r *http.Request) (func(host string) authn.Authenticator, error) {
	known := map[string]apiregistry.AuthConfig{}
	if header := r.Header.Get("X-Registry-Config"); header != "" {
		text, err := base64.URLEncoding.DecodeString(header)
		if err == nil {
			err = json.Unmarshal(text, &known)
		}
		if err != nil {
			return nil, invalid("invalid X-Registry-Config header: %v", err)
		}
	}
	for address, c := range maps.Clone(known) {
		known[registry.Host(address)] = c
	}
	return func(host string) authn.Authenticator {
		c, ok := known[host]
		if !ok {
			return authn.Anonymous
		}
		return authn.FromConfig(authn.AuthConfig{Username: c.Username, Password: c.Password, Auth: c.Auth, IdentityToken: c.IdentityToken, RegistryToken: c.RegistryToken})
	}, nil
}

// pruneBuilds forgets what the builder has made before. The images stay until they are
// removed.
func (a *API) pruneBuilds(w http.ResponseWriter, r *http.Request) error {
	cache := filepath.Join(a.Builds, "cache")
	size := engine.Size(cache)
	if err := os.RemoveAll(cache); err != nil {
		return fmt.Errorf("cannot forget the build cache: %w", err)
	}
	a.tellPrune(events.BuilderEventType, uint64(size))
	return reply(w, http.StatusOK, build.CachePruneReport{CachesDeleted: []string{}, SpaceReclaimed: uint64(size)})
}
