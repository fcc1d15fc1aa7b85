package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	apiimage "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/storage"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
	builder "github.com/corebox-os/corebox/pkg/box/build"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/bundle"
)

// find returns the image of a path that ends in what was asked of it.
func (a *API) find(what string) (*image.Image, error) {
	i, err := a.Engine.Images.Find(what)
	if errors.Is(err, image.ErrUnreadable) {
		return nil, err
	}
	if err != nil {
		if ref, err := image.Parse(what); err == nil {
			what = image.Familiar(ref)
		}
		return nil, errdefs.ErrNotFound.WithMessage("No such image: " + what)
	}
	return i, nil
}

// findFor is find for a request that may name platforms.
func (a *API) findFor(r *http.Request, what string) (*image.Image, error) {
	i, err := a.find(what)
	if err != nil {
		return nil, err
	}
	return i, checkPlatforms(r, "image "+what, i.Config.Platform())
}

// imagePath answers for /images/NAME/ACTION, where NAME may have slashes.
func (a *API) imagePath(w http.ResponseWriter, r *http.Request) error {
	path := r.PathValue("path")
	at := strings.LastIndexByte(path, '/')
	if r.Method == http.MethodDelete {
		return a.removeImage(w, r, path)
	}
	if at < 0 {
		return errdefs.ErrNotFound.WithMessage("page not found")
	}
	actions := map[string]func(http.ResponseWriter, *http.Request, string) error{
		"GET json": a.inspectImage, "GET history": a.history, "GET get": a.saveImage, "POST tag": a.tagImage, "POST push": a.pushImage,
	}
	action := actions[r.Method+" "+path[at+1:]]
	if action == nil {
		return errdefs.ErrNotFound.WithMessage("page not found")
	}
	return action(w, r, path[:at])
}

func (a *API) inspectImage(w http.ResponseWriter, r *http.Request, what string) error {
	i, err := a.findFor(r, what)
	if err != nil {
		return err
	}
	config := i.Config
	d := apiimage.InspectResponse{
		ID: i.ID.String(), RepoTags: filled(i.Names), RepoDigests: filled(i.Digests), Created: config.Created.Format(time.RFC3339Nano),
		Author: config.Author, Architecture: config.Architecture, Variant: config.Variant, Os: config.OS, Size: i.Size,
		RootFS: apiimage.RootFS{Type: "layers"}, Metadata: apiimage.Metadata{LastTagTime: i.Added}, Config: imageConfig(config.Config),
	}
	if n := len(config.History); n > 0 {
		d.Comment = config.History[n-1].Comment
	}
	d.RootFS.Layers = lists.Map(config.RootFS.DiffIDs, v1.Hash.String)
	var layers []string // the topmost first
	for _, diff := range slices.Backward(config.RootFS.DiffIDs) {
		layers = append(layers, a.shown(a.Engine.Images.Layer(diff)))
	}
	if len(layers) > 0 {
		d.GraphDriver = &storage.DriverData{Name: driver, Data: map[string]string{"UpperDir": layers[0], "LowerDir": strings.Join(layers[1:], ":")}}
	}
	full := fullConfig(config.Config)
	if h := d.Config.Healthcheck; h != nil {
		if h.StartInterval, err = a.Engine.StartInterval(i); err != nil {
			return err
		}
		full.Healthcheck = h
	}
	var settings any = d.Config
	if older(r, 50) {
		settings = full
	}
	var manifest json.RawMessage // dockerd has no such field; it names what getBlob sends
	if r.URL.Query().Get("manifests") == "1" {
		if manifest, err = a.Engine.Images.Blobs.Read(i.Manifest); err != nil {
			return err
		}
	}
	return reply(w, http.StatusOK, struct { // the types have these no more
		apiimage.InspectResponse
		Parent, Author string
		VirtualSize    int64
		Config         any
		OCIManifest    json.RawMessage `json:",omitempty"`
	}{d, i.Parent, d.Author, d.Size, settings, manifest})
}

func imageConfig(c v1.Config) *dockerspec.DockerOCIImageConfig {
	return &dockerspec.DockerOCIImageConfig{
		ImageConfig: ocispec.ImageConfig{
			User: c.User, ExposedPorts: c.ExposedPorts, Env: c.Env, Entrypoint: c.Entrypoint, Cmd: c.Cmd, Volumes: c.Volumes,
			WorkingDir: c.WorkingDir, Labels: c.Labels, StopSignal: c.StopSignal, ArgsEscaped: c.ArgsEscaped,
		},
		DockerOCIImageConfigExt: dockerspec.DockerOCIImageConfigExt{OnBuild: c.OnBuild, Shell: c.Shell, Healthcheck: health(c.Healthcheck)},
	}
}

func health(h *v1.HealthConfig) *dockerspec.HealthcheckConfig {
	if h == nil {
		return nil
	}
	return &dockerspec.HealthcheckConfig{Test: h.Test, Interval: h.Interval, Timeout: h.Timeout, StartPeriod: h.StartPeriod, Retries: h.Retries}
}

func (a *API) history(w http.ResponseWriter, r *http.Request, what string) error {
	i, err := a.findFor(r, what)
	if err != nil {
		return err
	}
	list := []apiimage.HistoryResponseItem{}
	layers := i.Config.RootFS.DiffIDs
	for _, h := range i.Config.History {
		item := apiimage.HistoryResponseItem{ID: "<missing>", Created: h.Created.Unix(), CreatedBy: h.CreatedBy, Comment: h.Comment}
		if !h.EmptyLayer && len(layers) > 0 {
			if item.Size, err = a.Engine.Images.LayerSize(layers[0]); err != nil {
				return err
			}
			layers = layers[1:]
		}
		list = append(list, item)
	}
	slices.Reverse(list)
	if len(list) > 0 {
		list[0].ID, list[0].Tags = i.ID.String(), i.Names
	}
	return reply(w, http.StatusOK, list)
}

func (a *API) saveImage(w http.ResponseWriter, r *http.Request, what string) error {
	return a.save(w, r, []string{what})
}

func (a *API) saveImages(w http.ResponseWriter, r *http.Request) error {
	r.ParseForm()
	return a.save(w, r, r.Form["names"])
}

func (a *API) save(w http.ResponseWriter, r *http.Request, names []string) error {
	defer a.keepImageFiles()()
	var images []*image.Image
	for _, what := range a.withTags(names) {
		i, err := a.findFor(r, what)
		if err != nil {
			return err
		}
		if ref, err := image.Parse(what); err == nil && slices.Contains(i.Names, image.Familiar(ref)) {
			i.Names = []string{image.Familiar(ref)} // the others were not asked for
		} else {
			i.Names = nil
		}
		images = append(images, i)
	}
	w.Header().Set("Content-Type", "application/x-tar")
	err := bundle.Save(w, a.Engine.Images, images)
	for _, i := range images {
		if err == nil {
			a.tellImage(events.ActionSave, i)
		}
	}
	return a.late(err, true)
}

// keepImageFiles lets a request read an image to the end, even if another removes it meanwhile.
func (a *API) keepImageFiles() (release func()) {
	done := a.Engine.Images.Write()
	return func() {
		if err := done(); err != nil {
			a.Log.WithError(err).Warn("cannot delete the files of removed images")
		}
	}
}

// withTags puts all tags of a repository in place of its bare name.
func (a *API) withTags(names []string) (all []string) {
	for _, what := range names {
		var tags []name.Tag
		if first, err := name.NewTag(what); err == nil && bare(what) {
			tags, _ = a.tags(first.Context()) // who looks for the image hears of it
		}
		if len(tags) == 0 {
			all = append(all, what)
		}
		for _, tag := range tags {
			all = append(all, image.Familiar(tag))
		}
	}
	return all
}

func (a *API) tagImage(w http.ResponseWriter, r *http.Request, what string) error {
	i, err := a.find(what)
	if err != nil {
		return err
	}
	ref, err := newTag(r, r.FormValue("repo"))
	if err != nil {
		return err
	}
	if image.Repository(ref) == "sha256" {
		return invalid("refusing to create an ambiguous tag using digest algorithm as name")
	}
	if err := a.Engine.Images.Tag(i.ID, ref); err != nil {
		return err
	}
	a.Engine.Events.Tell(events.ImageEventType, events.ActionTag, i.ID.String(), map[string]string{"name": image.Familiar(ref)})
	w.WriteHeader(http.StatusCreated)
	return nil
}

// A pushMessage ends the push of a tag. SDKs take the digest from it.
type pushMessage struct {
	Progress struct{}   `json:"progressDetail"`
	Aux      pushResult `json:"aux"`
}

type pushResult struct {
	Tag, Digest string
	Size        int64 // of the manifest
}

// pushImage brings one tag of a repository to its registry, or all that are here.
func (a *API) pushImage(w http.ResponseWriter, r *http.Request, what string) error {
	defer a.keepImageFiles()()
	repository := what
	what = withTag(r, what)
	first, err := name.NewTag(what)
	if err != nil {
		return invalid("%v", err)
	}
	auth, err := authOf(r)
	if err != nil {
		return err
	}
	tags := []name.Tag{first}
	if bare(what) {
		if tags, err = a.tags(first.Context()); err != nil {
			return err
		}
		if len(tags) == 0 {
			return errdefs.ErrNotFound.WithMessage("An image does not exist locally with the tag: " + repository)
		}
	}
	p := newProgress(w)
	p.message(jsonstream.Message{Status: fmt.Sprintf("The push refers to repository [%s]", repository)})
	for _, tag := range tags {
		i, err := a.Engine.Images.Find(image.Familiar(tag))
		if err != nil {
			return p.fail(errors.New("An image does not exist locally with the tag: " + repository))
		}
		if err := checkPlatforms(r, "image "+image.Familiar(tag), i.Config.Platform()); err != nil {
			return p.fail(err)
		}
		pushed, err := a.Registry.PushManifest(r.Context(), i, tag, auth, p.report)
		if err != nil {
			return p.fail(err)
		}
		p.message(pushMessage{Aux: pushResult{tag.TagStr(), pushed.Digest.String(), pushed.Size}})
		a.Engine.Events.Tell(events.ImageEventType, events.ActionPush, image.Familiar(tag), map[string]string{"name": image.Repository(tag)})
	}
	return nil
}

// tags returns the names that images have in a repository.
func (a *API) tags(of name.Repository) (tags []name.Tag, err error) {
	images, err := a.Engine.Images.ListTagged(of)
	if err != nil {
		return nil, err
	}
	for _, i := range images {
		for _, text := range i.Names {
			if tag, err := name.NewTag(text); err == nil && tag.Context() == of {
				tags = append(tags, tag)
			}
		}
	}
	return tags, nil
}

// commit makes an image of a container.
func (a *API) commit(w http.ResponseWriter, r *http.Request) error {
	var changed container.Config
	if err := read(r, &changed); err != nil {
		return err
	}
	c, err := a.Engine.Find(r.FormValue("container"))
	if err != nil {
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
	record := c.Record()
	changed.Healthcheck = cmp.Or(changed.Healthcheck, record.Config.Healthcheck)
	record.Config, _ = engine.Merge(&changed, committed(record.Config))
	from, err := a.Engine.Images.Find(record.ImageID)
	if err != nil {
		return err
	}
	done := a.Engine.Images.Write()
	defer done()
	digest, size, err := a.Engine.Commit(r.Context(), c, r.FormValue("pause") == "" || flag(r, "pause"))
	if err != nil {
		return err
	}
	config := from.Config.DeepCopy()
	config.Created, config.Author = v1.Time{Time: time.Now().UTC()}, r.FormValue("author")
	if config.Config, err = builder.Change(committed(record.Config), r.Form["changes"]); err != nil {
		return err
	}
	config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, digest)
	config.History = append(config.History, v1.History{Created: config.Created, Author: config.Author, Comment: r.FormValue("comment"), CreatedBy: strings.Join(record.Args, " ")})
	layers, err := a.Engine.Images.Layers(from)
	if err != nil {
		return err
	}
	raw, err := committedFile(config, record.Config.Healthcheck)
	if err != nil {
		return err
	}
	made, err := a.Engine.Images.ComposeRaw(r.Context(), raw, append(layers, v1.Descriptor{MediaType: types.OCIUncompressedLayer, Digest: digest, Size: size}), from.ID.String(), names...)
	if err != nil {
		return err
	}
	a.Engine.Events.Tell(events.ContainerEventType, events.ActionCommit, record.ID, map[string]string{"imageID": made.ID.String(), "comment": r.FormValue("comment")})
	return reply(w, http.StatusCreated, container.CommitResponse{ID: made.ID.String()})
}

// committedFile encodes an image's configuration. If it has kept the container's health check,
// that keeps its StartInterval, which v1.Config has no field for.
func committedFile(file *v1.ConfigFile, own *container.HealthConfig) ([]byte, error) {
	type run struct {
		v1.Config
		Healthcheck *container.HealthConfig `json:",omitempty"`
	}
	check := health(file.Config.Healthcheck)
	if check != nil && own != nil && slices.Equal(check.Test, own.Test) {
		check.StartInterval = own.StartInterval
	}
	return json.Marshal(struct {
		*v1.ConfigFile
		Config run `json:"config"`
	}{file, run{file.Config, check}})
}

// committed is what an image made of a container runs.
func committed(c *container.Config) v1.Config {
	run := v1.Config{
		User: c.User, Env: c.Env, Cmd: c.Cmd, Entrypoint: c.Entrypoint, WorkingDir: c.WorkingDir, Labels: c.Labels, Volumes: c.Volumes,
		StopSignal: c.StopSignal, Shell: c.Shell, OnBuild: c.OnBuild,
	}
	if h := c.Healthcheck; h != nil {
		run.Healthcheck = &v1.HealthConfig{Test: h.Test, Interval: h.Interval, Timeout: h.Timeout, StartPeriod: h.StartPeriod, Retries: h.Retries}
	}
	for port := range c.ExposedPorts {
		if run.ExposedPorts == nil {
			run.ExposedPorts = map[string]struct{}{}
		}
		run.ExposedPorts[port.String()] = struct{}{}
	}
	return run
}
