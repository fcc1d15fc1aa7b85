package registry

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// A connection sends authorized requests to a Registry.
type connection struct {
	*Registry
	client *http.Client
	base   *url.URL // /v2/NAME
}

func (r *Registry) connect(ctx context.Context, scope string) (connection, error) {
	authorized, err := transport.NewWithContext(ctx, r.tag.Registry, r.auth, rewinding{r.inner}, []string{r.tag.Scope(scope)})
	if err != nil {
		return connection{}, fmt.Errorf("cannot connect to the registry: %w", r.explain(err))
	}
	base := &url.URL{Scheme: "https", Host: r.tag.RegistryStr(), Path: "/v2/" + r.tag.RepositoryStr()}
	if r.plain {
		base.Scheme = "http"
	}
	return connection{Registry: r, client: &http.Client{Transport: authorized}, base: base}, nil
}

// rewinding sends a body from its start, because the library repeats a request after renewing its token.
type rewinding struct{ http.RoundTripper }

func (t rewinding) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.GetBody == nil {
		return t.RoundTripper.RoundTrip(request)
	}
	body, err := request.GetBody()
	if err != nil {
		return nil, err
	}
	request = request.Clone(request.Context())
	request.Body = body
	return t.RoundTripper.RoundTrip(request)
}

// send returns a response only if it is a success.
func (c connection) send(ctx context.Context, method string, address *url.URL, manifest []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, address.String(), bytes.NewReader(manifest))
	if err != nil {
		return nil, err
	}
	if manifest != nil {
		request.Header.Set("Content-Type", string(types.OCIManifestSchema1))
	}
	// The other types are accepted so that an image under the tag is seen, and not overwritten.
	for _, kind := range []types.MediaType{types.OCIManifestSchema1, types.OCIImageIndex, types.DockerManifestSchema2, types.DockerManifestList} {
		request.Header.Add("Accept", string(kind))
	}
	response, err := c.client.Do(request)
	if err != nil {
		return nil, c.explain(err)
	}
	if err := transport.CheckError(response, http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent); err != nil {
		_ = response.Body.Close()
		return nil, c.explain(err)
	}
	return response, nil
}

// manifest returns the digest "" for a tag that does not exist.
func (c connection) manifest(ctx context.Context, tag string) (m v1.Manifest, digest string, err error) {
	response, err := c.send(ctx, http.MethodGet, c.base.JoinPath("manifests", tag), nil)
	if errors.Is(err, fs.ErrNotExist) {
		return m, "", nil
	}
	if err != nil {
		return m, "", err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxManifest))
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err != nil {
		return m, "", fmt.Errorf("cannot read the artifact's manifest: %w", err)
	}
	return m, digestFor(data), nil
}

func (c connection) digestOf(ctx context.Context, tag string) (string, error) {
	response, err := c.send(ctx, http.MethodHead, c.base.JoinPath("manifests", tag), nil)
	if err != nil {
		return "", err
	}
	return response.Header.Get("Docker-Content-Digest"), response.Body.Close()
}

func (c connection) putManifest(ctx context.Context, tag string, data []byte) (digest string, err error) {
	response, err := c.send(ctx, http.MethodPut, c.base.JoinPath("manifests", tag), data)
	if err != nil {
		return "", err
	}
	return digestFor(data), response.Body.Close()
}

func digestFor(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

// A refusal is a registry's response with an error.
type refusal struct {
	status int
	advice string
}

func (e refusal) Error() string {
	return fmt.Sprintf("the registry responds with HTTP %d %s: %s", e.status, http.StatusText(e.status), e.advice)
}

func (e refusal) Is(target error) bool {
	return target == fs.ErrNotExist && e.status == http.StatusNotFound
}

// explain tells the causes of a refusal apart, for which registries send the same DENIED.
func (r *Registry) explain(err error) error {
	response, ok := errors.AsType[*transport.Error](err)
	if !ok {
		return err
	}
	e := refusal{status: response.StatusCode, advice: fmt.Sprintf("%.200q", response.Error())}
	isDenied := e.status == http.StatusUnauthorized || e.status == http.StatusForbidden
	isAnonymous := r.auth == authn.Anonymous
	switch {
	case e.status == http.StatusTooManyRequests && isAnonymous:
		e.advice = "its rate limit is reached; try again later, or give credentials for a higher limit"
	case e.status == http.StatusTooManyRequests:
		e.advice = "the account's rate limit is reached; try again later"
	case isDenied && isAnonymous:
		e.advice = "no credentials were given, and the name is private or does not exist; a node takes oci://USER:PASSWORD@HOST/NAME, and a publisher 'docker login'"
	case isDenied:
		e.advice = "the credentials are wrong or have expired, or they lack the permission for this name"
	}
	return e
}
