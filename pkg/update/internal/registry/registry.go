// Package registry keeps the files of an update repository in an OCI registry, as one artifact
// with a layer for each file, as far as its manifest can have them (see overflow.go). A tag names
// the artifact, so a change appears all at once. The registry is not trusted: package tufclient
// verifies what it reads here, as from any mirror.
package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

const (
	defaultTag    = "repository"
	configType    = "application/vnd.corebox.repository.v1+json"
	fileType      = "application/octet-stream"
	nameKey       = "org.opencontainers.image.title"
	createdKey    = "org.opencontainers.image.created"
	supersededKey = "io.corebox.superseded"
	maxManifest   = 4 << 20 // as in the OCI Distribution Specification
)

// IsScheme reports whether a URL's scheme names a registry: oci, or oci+http for one without TLS.
func IsScheme(scheme string) bool { return scheme == "oci" || scheme == "oci+http" }

// A Registry is the place of one repository.
type Registry struct {
	tag   name.Tag
	plain bool
	auth  authn.Authenticator
	inner http.RoundTripper
}

// New reads oci://[USER:PASSWORD@]HOST/NAME[:TAG], and contacts nobody. inner may be nil.
func New(location *url.URL, inner http.RoundTripper) (*Registry, error) {
	r := &Registry{plain: location.Scheme == "oci+http", auth: authn.Anonymous, inner: cmp.Or(inner, http.DefaultTransport)}
	var options []name.Option
	if r.plain {
		options = append(options, name.Insecure)
	} else {
		r.inner = tlsOnly{r.inner}
	}
	host, err := name.NewRegistry(location.Host, options...)
	path, tag, _ := strings.Cut(strings.Trim(location.Path, "/"), ":")
	tag = cmp.Or(tag, defaultTag)
	if err == nil {
		_, err = name.NewTag("example.com/" + path + ":" + tag)
	}
	if err != nil || location.Host == "" || path == "" || location.RawQuery != "" {
		return nil, fmt.Errorf("cannot use %s://%s%s: write it like oci://registry.example.com/corebox/updates", location.Scheme, location.Host, location.EscapedPath())
	}
	r.tag = host.Repo(path).Tag(tag)
	if user := location.User; user != nil {
		password, _ := user.Password()
		r.auth = &authn.Basic{Username: user.Username(), Password: password}
	}
	return r, nil
}

// tlsOnly keeps the library from falling back to HTTP, as it does for private addresses.
type tlsOnly struct{ http.RoundTripper }

func (t tlsOnly) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Scheme == "https" {
		return t.RoundTripper.RoundTrip(request)
	}
	if request.Body != nil {
		_ = request.Body.Close() // as the contract of RoundTrip demands
	}
	return nil, errors.New("a registry without TLS needs oci+http://")
}

// String has no credentials.
func (r *Registry) String() string {
	if r.plain {
		return "oci+http://" + r.tag.Name()
	}
	return "oci://" + r.tag.Name()
}

// An Index is the artifact as of one moment.
type Index struct {
	Files  map[string]v1.Descriptor // by name in the repository; empty if there is no artifact
	Client *http.Client             // authorized to read the files
	Blobs  *url.URL                 // has each file under its digest

	digest     string   // of its manifest; "" if there is none
	superseded []string // the digests of earlier manifests that the registry may still hold
	overflow   overflow // the part of Files that the manifest does not list itself
}

// Read returns the current index. It downloads no manifest while known, which may be zero, is
// current: Docker Hub counts that as a pull, and does not count a HEAD request.
func (r *Registry) Read(ctx context.Context, known Index) (Index, error) {
	c, err := r.connect(ctx, transport.PullScope)
	if err != nil {
		return Index{}, err
	}
	return c.index(ctx, known)
}

func (c connection) index(ctx context.Context, known Index) (Index, error) {
	index := Index{Files: map[string]v1.Descriptor{}, Client: c.client, Blobs: c.base.JoinPath("blobs")}
	if known.digest != "" {
		current, _ := c.digestOf(ctx, c.tag.TagStr()) // the download reports what is wrong
		if current == known.digest {
			known.Client = c.client
			return known, nil
		}
	}
	artifact, digest, err := c.manifest(ctx, c.tag.TagStr())
	if err != nil || digest == "" {
		return index, err
	}
	if artifact.Config.MediaType != configType {
		return index, errors.New("the tag names something else than an update repository")
	}
	for _, layer := range artifact.Layers {
		index.Files[layer.Annotations[nameKey]] = layer
	}
	if list, found := index.Files[overflowName]; found {
		delete(index.Files, overflowName)
		index.overflow, err = c.readOverflow(ctx, list)
		if err != nil {
			return Index{}, err
		}
	}
	for _, file := range index.overflow.Files {
		if _, isListed := index.Files[nameOf(file)]; !isListed {
			index.Files[nameOf(file)] = file
		}
	}
	index.digest, index.superseded = digest, strings.Fields(artifact.Annotations[supersededKey])
	return index, nil
}
