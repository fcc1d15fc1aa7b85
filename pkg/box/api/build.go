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
	"strconv"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/build"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	apiregistry "github.com/moby/moby/api/types/registry"

	builder "github.com/corebox-os/corebox/pkg/box/build"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// build makes an image from a Dockerfile, with the builder that the client asks for.
func (a *API) build(w http.ResponseWriter, r *http.Request) error {
	r.Form = r.URL.Query() // the body is the context, whatever its Content-Type
	if flag(r, "squash") {
		return invalid("squash is not supported: copy the files into a last stage that begins FROM scratch")
	}
	if r.FormValue("securityopt") != "" {
		return invalid("security options are not supported for a build")
	}
	switch version := build.BuilderVersion(r.FormValue("version")); version {
	case build.BuilderBuildKit:
		return a.buildWithBuildKit(w, r)
	case build.BuilderV1, "":
		return a.buildClassic(w, r)
	default:
		return invalid("invalid builder version %q: it is 1 or 2", version)
	}
}

func (a *API) buildClassic(w http.ResponseWriter, r *http.Request) error {
	if remote := r.FormValue("remote"); remote != "" {
		return invalid("cannot fetch the context from %s: the classic builder needs it as the request body", remote)
	}
	if outputs := r.FormValue("outputs"); outputs != "" && outputs != "[]" && outputs != "null" {
		return invalid("outputs require BuildKit: the classic builder only adds the image to the store")
	}
	if text := r.FormValue("platform"); text != "" {
		if p, err := v1.ParsePlatform(text); err != nil || !image.Platform().Satisfies(v1.Platform{OS: p.OS, Architecture: p.Architecture}) {
			return invalid("cannot build for %s: the classic builder builds only for %s", text, image.Platform())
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
	if len(o.CacheFrom) > 0 {
		o.Warnings = "[Warning] the classic builder ignores --cache-from; BuildKit supports it\n"
	}
	o.Built = func(i *image.Image) {
		if !older(r, 30) {
			p.message(map[string]any{"aux": build.Result{ID: i.ID.String()}})
		}
	}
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
	for parameter, to := range map[string]any{"buildargs": &o.Args, "labels": &o.Labels, "ulimits": &o.Host.Ulimits, "cachefrom": &o.CacheFrom} {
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
		if _, ok := ref.(name.Tag); !ok {
			return nil, invalid("invalid tag %q: it must not contain a digest", tag)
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
	o.Host.CpusetMems, o.Host.CgroupParent = r.FormValue("cpusetmems"), r.FormValue("cgroupparent")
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
