package api

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	apiregistry "github.com/moby/moby/api/types/registry"
	godigest "github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
)

// refusal gives what a registry or the signature policy says against a request the kind that the API has for it.
func refusal(err error) error {
	if errors.Is(err, signature.ErrRefused) {
		return errdefs.ErrPermissionDenied.WithMessage(err.Error())
	}
	if answer, ok := errors.AsType[*transport.Error](err); ok {
		switch answer.StatusCode {
		case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound: // many say the one and mean the other
			return errdefs.ErrNotFound.WithMessage(err.Error())
		}
	}
	return err
}

// login says whether a registry takes a name and password.
func (a *API) login(w http.ResponseWriter, r *http.Request) error {
	var c apiregistry.AuthConfig
	if err := read(r, &c); err != nil {
		return err
	}
	who := authn.FromConfig(authn.AuthConfig{Username: c.Username, Password: c.Password, IdentityToken: c.IdentityToken})
	if err := a.Registry.Login(r.Context(), c.ServerAddress, who); err != nil {
		return errdefs.ErrUnauthenticated.WithMessage(err.Error())
	}
	return reply(w, http.StatusOK, apiregistry.AuthResponse{Status: "Login Succeeded"})
}

// distribution tells what a registry has under a name.
func (a *API) distribution(w http.ResponseWriter, r *http.Request) error {
	what, ok := strings.CutSuffix(r.PathValue("path"), "/json")
	if !ok {
		return errdefs.ErrNotFound.WithMessage("page not found")
	}
	ref, err := image.Parse(what)
	if err != nil {
		return invalid("%v", err)
	}
	auth, err := authOf(r)
	if err != nil {
		return err
	}
	found, platforms, err := a.Registry.Inspect(r.Context(), ref, auth)
	if err != nil {
		return errdefs.ErrUnauthenticated.WithMessage(err.Error())
	}
	d := apiregistry.DistributionInspect{
		Descriptor: ocispec.Descriptor{MediaType: string(found.MediaType), Digest: godigest.Digest(found.Digest.String()), Size: found.Size},
		Platforms:  []ocispec.Platform{},
	}
	for _, p := range platforms {
		d.Platforms = append(d.Platforms, ocispec.Platform{Architecture: p.Architecture, OS: p.OS, OSVersion: p.OSVersion, OSFeatures: p.OSFeatures, Variant: p.Variant})
	}
	return reply(w, http.StatusOK, d)
}

func (a *API) search(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "is-official", "is-automated", "stars")
	if err != nil {
		return err
	}
	official, only, err := wanted.flag("is-official")
	if err != nil {
		return err
	}
	limit := 25
	if text := r.FormValue("limit"); text != "" && text != "0" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 || limit > 100 {
			return invalid("limit %s is outside the range of [1, 100]", text)
		}
	}
	auth, err := authOf(r)
	if err != nil {
		return err
	}
	found, err := a.Registry.Search(r.Context(), r.FormValue("term"), limit, auth)
	if err != nil {
		return err
	}
	list := []apiregistry.SearchResult{}
	for _, result := range found {
		stars := func(least string) bool { n, err := strconv.Atoi(least); return err == nil && result.StarCount >= n }
		if (!only || result.IsOfficial == official) && wanted.any("stars", stars) {
			list = append(list, result)
		}
	}
	return reply(w, http.StatusOK, list)
}
