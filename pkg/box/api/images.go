package api

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/events"
	apiimage "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/jsonstream"
	apiregistry "github.com/moby/moby/api/types/registry"

	builder "github.com/corebox-os/corebox/pkg/box/build"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/bundle"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
)

func (a *API) listImages(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "before", "dangling", "label", "reference", "since", "until")
	if err != nil {
		return err
	}
	dangling, only, err := wanted.flag("dangling")
	if err != nil {
		return err
	}
	all, err := a.Engine.Images.List()
	if err != nil {
		return err
	}
	since, until, err := a.between(wanted)
	if err != nil {
		return err
	}
	patterns := wanted["reference"]
	if pattern := r.FormValue("filter"); pattern != "" && older(r, 41) {
		patterns = append(patterns, pattern)
	}
	var layers *layerUsage
	if flag(r, "shared-size") {
		layers = new(a.layerUsage(all))
	}
	list := []apiimage.Summary{}
	for _, i := range all {
		if a.Engine.IsBuildStep(i) && !flag(r, "all") {
			continue
		}
		created := i.Config.Created.Time
		if only && dangling != (len(i.Names) == 0) || !wanted.labels(i.Config.Config.Labels) || !since.IsZero() && !created.After(since) || !before(created, until) {
			continue
		}
		if len(patterns) > 0 {
			i.Names, i.Digests = matching(i.Names, patterns), matching(i.Digests, patterns) // clients print a row for each repository
			if len(i.Names)+len(i.Digests) == 0 {
				continue
			}
		}
		s := imageSummary(i)
		if !older(r, 51) {
			s.Containers = int64(a.Engine.UserCount(s.ID))
		}
		if layers != nil {
			s.Size, s.SharedSize = layers.of(i)
		}
		list = append(list, s)
	}
	if older(r, 44) {
		return reply(w, http.StatusOK, withVirtualSize(list))
	}
	return reply(w, http.StatusOK, list)
}

// imageSummary describes an image in a list. -1 stands for what was not counted.
func imageSummary(i *image.Image) apiimage.Summary {
	return apiimage.Summary{
		ID: i.ID.String(), ParentID: i.Parent, RepoTags: filled(i.Names), RepoDigests: filled(i.Digests), Created: i.Config.Created.Unix(),
		Size: i.Size, SharedSize: -1, Containers: -1, Labels: i.Config.Config.Labels,
	}
}

// between returns the times that the filters since, before and until allow for an image;
// zero for any.
func (a *API) between(wanted filters) (newer, older time.Time, err error) {
	for name, limit := range map[string]*time.Time{"since": &newer, "before": &older} {
		for _, what := range wanted[name] {
			i, err := a.find(what)
			if err != nil {
				return newer, older, err
			}
			*limit = i.Config.Created.Time
		}
	}
	until, err := wanted.until()
	if !until.IsZero() && before(until, older) {
		older = until
	}
	return newer, older, err
}

// matching returns the names of images that fit a pattern, with or without a tag or
// the default registry in it.
func matching(names, patterns []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		repository := repositoryOf(name)
		forms := []string{name, repository}
		if ref, err := image.Parse(name); err == nil {
			full := image.Full(ref.Context())
			forms = append(forms, full, full+strings.TrimPrefix(name, repository))
		}
		return !slices.ContainsFunc(patterns, func(pattern string) bool {
			return slices.ContainsFunc(forms, func(form string) bool {
				matches, _ := path.Match(pattern, form)
				return matches
			})
		})
	})
}

// filled makes a list that JSON shows as [] when it is empty.
func filled(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// A progress tells a client how far something is, in lines of JSON.
type progress struct {
	mu    sync.Mutex
	out   *json.Encoder
	begun bool
}

func newProgress(w http.ResponseWriter) *progress {
	w.Header().Set("Content-Type", "application/json")
	return &progress{out: json.NewEncoder(flushed(w))}
}

func (p *progress) message(m any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun = true
	p.out.Encode(m)
}

func (p *progress) report(now registry.Progress) {
	m := jsonstream.Message{ID: now.ID, Status: now.Status}
	if now.Total > 0 {
		m.Progress = &jsonstream.Progress{Current: now.Current, Total: now.Total}
	}
	p.message(m)
}

// fail tells an error in a line of its own, as it must once the answer has begun. Before that
// the error is returned, for an answer with its status code.
func (p *progress) fail(err error) error {
	p.mu.Lock()
	begun := p.begun
	p.mu.Unlock()
	if !begun {
		return err
	}
	detail := &jsonstream.Error{Message: err.Error()}
	if command := (*builder.CommandError)(nil); errors.As(err, &command) {
		detail.Code = command.Code
	}
	p.message(struct {
		jsonstream.Message
		Text string `json:"error"`
	}{jsonstream.Message{Error: detail}, err.Error()})
	return nil
}

// authOf reads who the client is at a registry.
func authOf(r *http.Request) (authn.Authenticator, error) {
	header := r.Header.Get("X-Registry-Auth")
	if header == "" {
		return authn.Anonymous, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(header)) // clients differ
	if err != nil {
		return nil, invalid("invalid X-Registry-Auth header: %v", err)
	}
	var c apiregistry.AuthConfig
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, invalid("invalid X-Registry-Auth header: %v", err)
	}
	if c == (apiregistry.AuthConfig{}) {
		return authn.Anonymous, nil
	}
	return authn.FromConfig(authn.AuthConfig{Username: c.Username, Password: c.Password, Auth: c.Auth, IdentityToken: c.IdentityToken, RegistryToken: c.RegistryToken}), nil
}

// createImage pulls an image or makes one from the archive of a file system.
func (a *API) createImage(w http.ResponseWriter, r *http.Request) error {
	if r.FormValue("fromSrc") != "" {
		return a.importImage(w, r)
	}
	from := withTag(r, r.FormValue("fromImage"))
	ref, err := image.Parse(from)
	if err != nil {
		return invalid("%v", err)
	}
	auth, err := authOf(r)
	if err != nil {
		return err
	}
	platform, err := parsePlatform(r.FormValue("platform"))
	if err != nil {
		return err
	}
	refs := []name.Reference{ref}
	if bare(from) {
		tags, err := a.Registry.Tags(r.Context(), ref, auth)
		if err != nil {
			return refusal(err)
		}
		refs = nil
		for _, tag := range tags {
			refs = append(refs, ref.Context().Tag(tag))
		}
	}
	p := newProgress(w)
	for _, ref := range refs {
		before, _ := a.Engine.Images.Find(image.Familiar(ref))
		got, err := a.Registry.Pull(r.Context(), ref, auth, platform, p.report)
		if err != nil {
			return p.fail(refusal(err))
		}
		status := "Downloaded newer image for " + image.Familiar(ref)
		if before != nil && before.ID == got.ID {
			status = "Image is up to date for " + image.Familiar(ref)
		}
		p.message(jsonstream.Message{Status: "Status: " + status})
		a.Engine.Events.Tell(events.ImageEventType, events.ActionPull, image.Familiar(ref), map[string]string{"name": image.Repository(ref)})
	}
	return nil
}

// bare says whether a name has neither tag nor digest: then all tags are meant.
func bare(name string) bool {
	return !strings.ContainsAny(name[strings.LastIndexByte(name, '/')+1:], ":@")
}

func (a *API) importImage(w http.ResponseWriter, r *http.Request) error {
	if _, err := a.allowFile(); err != nil {
		return err
	}
	var names []name.Reference
	if repo := r.FormValue("repo"); repo != "" {
		ref, err := newTag(r, repo)
		if err != nil {
			return err
		}
		names = append(names, ref)
	}
	run, err := builder.Change(v1.Config{}, r.Form["changes"])
	if err != nil {
		return err
	}
	platform, err := parsePlatform(r.FormValue("platform"))
	if err != nil {
		return err
	}
	if platform.OS != "linux" {
		return invalid("cannot import an image for %s: operating system is not supported", platform.OS)
	}
	files, source, err := importSource(r)
	if err != nil {
		return err
	}
	defer func() { _ = files.Close() }()
	p := newProgress(w)
	made, err := bundle.ImportFor(r.Context(), a.Engine.Images, files, platform, run, cmp.Or(r.FormValue("message"), "Imported from "+source), names...)
	if err != nil {
		return p.fail(err)
	}
	p.message(jsonstream.Message{Status: made.ID.String()})
	a.tellImage(events.ActionImport, made)
	return nil
}

func (a *API) tellImage(action events.Action, i *image.Image) {
	a.Engine.Events.Tell(events.ImageEventType, action, i.ID.String(), map[string]string{"name": strings.Join(i.Names, " ")})
}

// allowFile asks the signature policy whether images may come in files.
func (a *API) allowFile() (*signature.Policy, error) {
	policy, err := signature.Read(a.Registry.Policy)
	if err != nil {
		return nil, err
	}
	return policy, refusal(policy.CheckFile())
}

func (a *API) loadImages(w http.ResponseWriter, r *http.Request) error {
	policy, err := a.allowFile()
	if err != nil {
		return err
	}
	only, err := foreignPlatform(r)
	if err != nil {
		return err
	}
	p := newProgress(w)
	images, err := bundle.LoadFor(r.Context(), a.Engine.Images, r.Body, only, func(ref name.Reference) error { return refusal(policy.CheckCopy(ref)) })
	named := map[string]bool{} // an archive may have an image twice
	for _, i := range images {
		a.tellImage(events.ActionLoad, i)
		for _, n := range i.Names {
			if named[n] {
				continue
			}
			named[n] = true
			p.message(jsonstream.Message{Stream: fmt.Sprintf("Loaded image: %s\n", n)})
		}
		if len(i.Names) == 0 {
			p.message(jsonstream.Message{Stream: fmt.Sprintf("Loaded image ID: %s\n", i.ID)})
		}
	}
	if err != nil {
		return p.fail(err)
	}
	return nil
}
