package catalog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A source is a config, with what the verb knows of it.
type source struct {
	plan.Source
	isCompose bool   // whatever the files look like
	imagesOf  string // the former name of the group, whose images stay although their tags may have moved
	// variablesOf is that former name, if the variables that its files lack stay too.
	variablesOf string
	// buildsNothing is for a draft that is only compared.
	buildsNothing bool
	// needsHistory is for a draft that probably changes something, so that its plan looks at the earlier definitions.
	needsHistory bool
	// isOffline is for a draft that is only checked, with neither a cluster nor a registry.
	isOffline bool
	// isInDirectory gives a project the variables in the cluster's secrets. isBlind says that those cannot be read.
	isInDirectory, isBlind bool
	// selector is that of its entry in corebox.yaml.
	selector *labels.Selector
}

// Read drafts the next revision of a group from any kind of config, with the options of its
// x-corebox. It resolves tags and builds images, but changes nothing in the cluster.
func (c *Catalog) Read(ctx context.Context, name string, s plan.Source) (Draft, error) {
	d, options, err := c.read(ctx, name, source{Source: s})
	if err == nil {
		err = c.takeFileOptions(ctx, &d, options)
	}
	if err != nil || len(d.warnings) == 0 {
		return d, err
	}
	return d, printProblems(s.Log, c.warningsBeside(d, c.configsInEffect(ctx)))
}

func (c *Catalog) read(ctx context.Context, name string, s source) (Draft, project.Options, error) {
	d, options, err := c.readFiles(ctx, name, s)
	if err != nil || s.selector == nil {
		return d, options, err
	}
	return selecting(s.selector, d, options)
}

func (c *Catalog) readFiles(ctx context.Context, name string, s source) (Draft, project.Options, error) {
	if len(s.Files) == 0 {
		return Draft{}, project.Options{}, errors.New("no config was given")
	}
	request := project.LoadRequest{Group: name, Files: s.Files, Dir: s.Dir, EnvFiles: s.EnvFiles, Profiles: s.Profiles, Context: c.Context}
	first := s.Files[0]
	if file := composeFileIn(first); file != "" {
		request.Files = slices.Concat([]string{file}, overrideFileIn(first), s.Files[1:])
		return c.readCompose(ctx, request, s)
	}
	d, unused, err := c.readConfig(ctx, name, first, s.Dir)
	if err != nil {
		return Draft{}, project.Options{}, cli.Cannot("read", first, err)
	}
	isNamedSo := strings.Contains(filepath.Base(first), "compose.y") && !otherKey().Match(document.Normalize(d.Text))
	switch {
	case isCompose(d.Text) && first == "-":
		return c.readPipedCompose(ctx, request, d.Text, s)
	case isCompose(d.Text), isNamedSo, s.isCompose:
		return c.readCompose(ctx, request, s)
	case len(s.Files) > 1:
		return Draft{}, project.Options{}, cli.Usagef("give -f only once: %s is no Compose file, and only those have override files", d.Name)
	case len(s.EnvFiles)+len(s.Profiles) > 0:
		return Draft{}, project.Options{}, cli.Usagef("--env-file and --profile are for Compose files, and %s is none", d.Name)
	}
	options, err := commentedOptions(first, d)
	if err != nil {
		return Draft{}, options, err
	}
	wasDecrypted := slices.ContainsFunc(c.secrets, func(secret string) bool { return strings.HasPrefix(secret, prefixOfSecrets(name)) })
	files := masked{found: map[string]string{}}
	if inner, hasFiles := d.Files.(fs.ReadLinkFS); hasFiles && (s.isBlind || c.SOPSKeys != nil || wasDecrypted) {
		files.ReadLinkFS = inner
		d.Files = files
	}
	text, warnings, err := bundle(name, d, c.applets, s.Log)
	read := Draft{Group: name, Text: text}
	if err == nil && len(files.found) > 0 && c.SOPSKeys == nil && !s.isBlind { // its units would get the ciphertext from now on
		err = fmt.Errorf("%s: %w", slices.Min(slices.Collect(maps.Values(files.found))), standin.ErrEncrypted)
	}
	if err == nil && len(files.found) > 0 {
		err = c.linkToSecrets(&read, files, slices.Concat(*cmp.Or(s.selector, new(labels.Selector)), *cmp.Or(options.Selector, new(labels.Selector))))
	}
	if err != nil {
		return Draft{}, options, err
	}
	draft := c.Draft(name, c.textFor(ctx, name, read.Text, options))
	draft.warnings, draft.content = warnings, contentOf(project.Loaded{Source: withoutOptionsComment(read.Text), Options: options})
	draft.unused, draft.unknown, draft.secrets = unused, read.unknown, read.secrets
	return draft, options, nil
}

// textFor returns the config of the latest revision if a new text differs only in the options of the rollout, which are no new revision.
func (c *Catalog) textFor(ctx context.Context, group string, text []byte, o project.Options) []byte {
	latest := c.Groups[group].Latest()
	hasOtherNodes := o.Selector != nil && !slices.Equal(*o.Selector, latest.Selector)
	if latest.Digest == "" || latest.Digest == rollout.Digest(text) || hasOtherNodes {
		return text
	}
	old, err := c.Document(ctx, group, latest)
	if err != nil || !bytes.Equal(withoutOptionsComment(old), withoutOptionsComment(text)) {
		return text // which may repair the group
	}
	return old
}

func (c *Catalog) readConfig(ctx context.Context, group, path, dir string) (d provision.Document, unused []string, err error) {
	info, err := os.Stat(path)
	isDir := err == nil && info.IsDir()
	if isDir || isQuadlet(path) {
		return c.readQuadlets(ctx, group, path)
	}
	d, err = provision.ReadDocument(path, dir)
	return d, nil, err
}

// firstIn returns the first of some files that a directory has, as a list.
func firstIn(dir string, names ...string) []string {
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return []string{filepath.Join(dir, name)}
		}
	}
	return nil
}

// composeFileIn returns the file that Compose would choose in a directory, or "".
func composeFileIn(dir string) string {
	return cmp.Or(firstIn(dir, "compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")...)
}

func overrideFileIn(dir string) []string {
	return firstIn(dir, "compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml")
}

var (
	// The keys are found by their spelling, so that Compose reports a syntax error.
	composeKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)(^|[{,])\s*["']?(services|include)["']?\s*:`) })
	otherKey   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?m)\A(\s|---)*(#cloud-config|#!|#include|(?i:content-type|mime-version):)|^["']?(variant|ignition)["']?\s*:|"ignition"\s*:\s*\{|^\s*["']?variant["']?\s*:\s*["']?(fcos|flatcar)`)
	})
)

func isCompose(text []byte) bool {
	text = document.Normalize(text)
	return composeKey().Match(text) && !otherKey().Match(text)
}

// readPipedCompose takes the working directory for the project's, as Compose does.
func (c *Catalog) readPipedCompose(ctx context.Context, request project.LoadRequest, text []byte, s source) (Draft, project.Options, error) {
	dir, err := os.MkdirTemp("", "nodectl")
	if err != nil {
		return Draft{}, project.Options{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has only the copy
	file := filepath.Join(dir, "compose.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return Draft{}, project.Options{}, err
	}
	request.Files = slices.Concat([]string{file}, request.Files[1:])
	request.Dir = cmp.Or(request.Dir, ".")
	return c.readCompose(ctx, request, s)
}

func (c *Catalog) readCompose(ctx context.Context, request project.LoadRequest, s source) (Draft, project.Options, error) {
	name := request.Group
	if s.isOffline {
		return c.checkCompose(ctx, request, s)
	}
	if err := c.prepareRequest(ctx, &request, s); err != nil {
		return Draft{}, project.Options{}, err
	}
	p := c.definitions(name)
	if err := c.addCheckout(ctx, &request, s); err != nil {
		return Draft{}, project.Options{}, err
	}
	loaded, err := helpercall.Load(ctx, request, p.spool, s.Log)
	if err == nil && loaded.NeedsAuth != "" {
		request.Auth, request.AuthKnown = c.SecretValue(ctx, loaded.NeedsAuth), true
		loaded, err = helpercall.Load(ctx, request, p.spool, s.Log)
	}
	if err == nil && loaded.Options.Selector == nil {
		err = checkNoCommentedOptions(loaded.Source)
	}
	if err != nil {
		return Draft{}, project.Options{}, err
	}
	c.confineRead(ctx, cmp.Or(s.imagesOf, name), loaded.Services)
	m, err := p.seal(loaded)
	if err != nil {
		return Draft{}, project.Options{}, err
	}
	m.Source = c.sourceFor(ctx, name, m, loaded)
	d := c.Draft(name, m.Encode())
	d.Postgres = loaded.Postgres
	return d, loaded.Options, nil
}

// prepareRequest tells the loader what the cluster has. Its reads of the store do not wait for each other.
func (c *Catalog) prepareRequest(ctx context.Context, request *project.LoadRequest, s source) error {
	var lister sync.WaitGroup
	if !s.KeepsGone && !s.buildsNothing { // a list of snapshots needs no secret
		lister.Go(func() { request.Secrets = c.secretNames(ctx) })
	}
	err := c.readAhead(ctx, request.Group, s.needsHistory)
	lister.Wait()
	if err != nil {
		return err
	}
	if err := c.definitions(request.Group).prepare(ctx); err != nil {
		return err
	}
	return c.addImages(ctx, request, s)
}

// checkCompose returns a draft that has only the services and the routes of a project.
func (c *Catalog) checkCompose(ctx context.Context, request project.LoadRequest, s source) (Draft, project.Options, error) {
	if err := c.addCheckout(ctx, &request, s); err != nil {
		return Draft{}, project.Options{}, err
	}
	request.IsOffline = true
	loaded, err := AskLoader(ctx, request, s.Log)
	if err == nil && loaded.Options.Selector == nil {
		err = checkNoCommentedOptions(loaded.Source)
	}
	d := c.Draft(request.Group, nil)
	d.Services, d.Routes = loaded.Placements, routesOf(loaded.Services)
	d.content, d.unknown = contentOf(loaded), loaded.Unknown
	return d, loaded.Options, err
}

// contentOf returns a digest of what files and variables ask for. It must get no image that a tag was resolved to.
func contentOf(l project.Loaded) string {
	text, _ := json.Marshal(project.Loaded{Source: l.Source, Options: l.Options, Placements: l.Placements, Services: l.Services}) // it was JSON before
	return rollout.Digest(text)
}

// TakeOptions replaces the settings of the rollout with the given options.
func (d *Draft) TakeOptions(o project.Options) {
	if o.Selector != nil {
		d.Selector = *o.Selector
	}
	d.Strategy = d.Strategy.With(o)
	if o.Timeout != nil {
		d.Timeout = *o.Timeout
	}
	if o.Settle != nil {
		d.Settle = *o.Settle
	}
}

// SecretValue returns nil if the caller may not read the secret. Then the caller's own login is used.
func (c *Catalog) SecretValue(ctx context.Context, name string) []byte {
	s, _ := keys.Secrets.At(name).Get(ctx, c.store)
	return s.Value
}

// Written returns a revision's config for people: of a Compose project, the files without their variables.
func (c *Catalog) Written(ctx context.Context, name string, r rollout.Revision) ([]byte, error) {
	text, err := c.Document(ctx, name, r)
	if err != nil || !project.IsManifest(text) {
		return text, err
	}
	return c.composeFiles(ctx, Draft{Group: name, Revision: r, Text: text})
}

// composeFiles returns them as one YAML stream.
func (c *Catalog) composeFiles(ctx context.Context, d Draft) (text []byte, err error) {
	m, err := project.ParseManifest(d.Text)
	if err != nil {
		return nil, err
	}
	packed, err := c.definitions(d.Group).read(ctx, m.Source)
	if err == nil {
		text, err = project.Unpack(packed)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the Compose files of revision %d: %w", d.Number, err)
	}
	return text, nil
}
