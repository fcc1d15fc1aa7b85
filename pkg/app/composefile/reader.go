// Package composefile turns Compose files into the services of a group, where `nodectl group set` runs.
// A service then needs nothing from that host: its variables are resolved, its files are inside it,
// and its images are pinned. The package runs in the helper process, and package helper calls it.
package composefile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const overrideHint = "an override file needs the main file before it, as in '-f compose.yaml -f production.yaml'"

// A reader has one project.
type reader struct {
	request project.LoadRequest
	docker  command.Cli
	compose api.Compose

	project *types.Project
	// written is the same project before its paths were resolved and its env_files were read.
	written  *types.Project
	settings projectSettings
	warnings []string
	sources  sources
	streams  map[string][]byte // what was read from pipes, by their names
	dollars  dollars
	trail    trail
	byHand   byHand
	standIn  string       // see blind.go
	unknown  []string     // see project.Loaded
	inserted atomic.Int64 // the bytes that variables have inserted

	decrypted sync.Map // the words in the values of SOPS, of which a parser may quote one

	mu     sync.Mutex
	values map[string]bool // of the variables that the files use
	passed map[string]bool // NAME=VALUE for each variable whose bare name is in a file
}

// Load reads a project, pins its images, and writes the images that no registry has to spool.
func Load(ctx context.Context, docker command.Cli, request project.LoadRequest, spool io.Writer) project.Loaded {
	r, err := newReader(docker, request)
	if err != nil {
		return project.Loaded{Failure: err.Error()}
	}
	loaded, err := r.load(ctx, spool)
	for _, warning := range r.warnings {
		if loaded.NeedsAuth == "" { // otherwise the next request prints them
			_, _ = fmt.Fprintln(docker.Err(), "warning:", r.redact(warning))
		}
	}
	again := func() error {
		other, _ := newReader(docker, request) // it has worked before
		other.standIn = standIns[1]
		_, err := other.load(ctx, spool)
		return err
	}
	if err != nil && r.dependsOnStandIns(err, again) {
		return project.Loaded{Unknown: append(r.unknown, "the rest of the project cannot be checked without those values")}
	}
	if err != nil {
		return r.failure(err)
	}
	loaded.Unknown = r.unknown
	return loaded
}

func newReader(docker command.Cli, request project.LoadRequest) (*reader, error) {
	service, err := compose.NewComposeService(docker, compose.WithOutputStream(docker.Err()))
	return &reader{
		request: request, docker: docker, compose: service, values: map[string]bool{}, passed: map[string]bool{},
		sources: sources{seen: map[reference]tally{}, weights: map[string]weight{}, aliased: map[*yaml.Node]bool{}}, streams: map[string][]byte{},
		dollars: dollars{unset: map[string]bool{}, cut: map[assignment]string{}}, trail: newTrail(),
		byHand: byHand{files: map[string]bool{}, causes: map[string]string{}}, standIn: standIns[0],
	}, err
}

func (r *reader) load(ctx context.Context, spool io.Writer) (project.Loaded, error) {
	if r.request.LookUpWithin > 0 {
		return project.Loaded{Lookups: r.lookUpTags(ctx)}, nil
	}
	if r.request.Identify {
		defer r.takeLog()()
		id, err := r.identify(ctx)
		r.warnings = nil // the request that reads the project prints them
		return project.Loaded{Identity: id}, err
	}
	loaded, err := r.read(ctx)
	if err != nil || r.request.IsOffline {
		return loaded, err
	}
	if err := r.checkSecrets(loaded.Services); err != nil {
		return loaded, err
	}
	if r.settings.RegistryAuth != "" && !r.request.AuthKnown {
		return project.Loaded{NeedsAuth: r.settings.RegistryAuth}, nil
	}
	loaded.Offsets, err = r.pinImages(ctx, loaded.Services, spool)
	if err != nil {
		return loaded, err
	}
	loaded.Builder = r.request.Builder
	loaded.Postgres = versionsOfPostgres(loaded.Services)
	if err := r.takeAutoUpdates(loaded.Services); err != nil {
		return loaded, err
	}
	return loaded, r.checkOrders(loaded.Services)
}

func (r *reader) warnf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.warnings = lists.AppendNew(r.warnings, fmt.Sprintf(format, args...))
}

// read does all that needs neither a registry nor an engine.
func (r *reader) read(ctx context.Context) (loaded project.Loaded, err error) {
	loaded.Source, err = r.parse(ctx)
	if err != nil {
		return loaded, err
	}
	if err := r.checkProject(); err != nil {
		return loaded, err
	}
	r.warnOfMergedLists()
	r.settings, err = readProjectSettings(r.project.Extensions)
	if err != nil {
		return loaded, err
	}
	loaded.Options, err = r.settings.options()
	if err != nil {
		return loaded, err
	}
	if err := r.publishPrivatePorts(); err != nil {
		return loaded, err
	}
	for _, name := range r.inOrder() {
		s, placement, err := r.service(name)
		if err != nil {
			return loaded, r.sources.at("services."+name, fmt.Errorf("service %s: %w", name, err))
		}
		loaded.Services, loaded.Placements = append(loaded.Services, s), append(loaded.Placements, placement)
	}
	loaded.Inputs = r.inputs()
	r.findNeighbours(loaded.Services)
	if err := checkTasks(loaded.Services); err != nil {
		return loaded, err
	}
	return loaded, checkLocks(loaded.Services, loaded.Placements)
}

// Levels implements logrus.Hook, through which compose-go's warnings arrive.
func (r *reader) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

// Fire implements logrus.Hook.
func (r *reader) Fire(entry *logrus.Entry) error {
	isRefused := r.request.Checkout != nil && strings.HasSuffix(entry.Message, "Defaulting to a blank string.") // see checkSet
	if !r.dollars.givesAway(entry.Message) && !isRefused {
		r.warnf("%s", entry.Message)
	}
	return nil
}

// takeLog makes warnings of what compose-go logs, until the result is called.
func (r *reader) takeLog() (restore func()) {
	log := logrus.StandardLogger()
	output, hooks := log.Out, log.ReplaceHooks(logrus.LevelHooks{})
	log.SetOutput(io.Discard)
	log.AddHook(r)
	return func() {
		log.ReplaceHooks(hooks)
		log.SetOutput(output)
	}
}

// parse reads the project, and returns the text of its main files.
func (r *reader) parse(ctx context.Context) ([]byte, error) {
	defer r.takeLog()()
	files, err := r.readMainFiles()
	if err != nil {
		return nil, err
	}
	found, err := r.obeyHeader(ctx, files)
	if err != nil {
		return nil, err
	}
	r.addStandIns(files, found.Environment)
	clear(r.trail.files) // the project may use only some of the variables in its env file
	clear(r.trail.variables)
	dir, err := found.GetWorkingDir()
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		if err := r.addSource(ctx, file, dir, found.Environment); err != nil {
			return nil, err
		}
	}
	for _, e := range r.sources.entries() {
		if err := r.sources.checkExtension(e); err != nil {
			return nil, err
		}
	}
	if err := r.sources.checkExtends(); err != nil {
		return nil, err
	}
	r.project, err = r.loadProject(ctx, found.Environment, r.substitute, true)
	if err != nil {
		return nil, err
	}
	if err := r.checkSize(); err != nil {
		return nil, err
	}
	r.project = r.project.WithoutUnresolvedOptionalDependencies()
	r.written, err = r.loadProject(ctx, found.Environment, substituteRelatively, false)
	if err != nil {
		return nil, err
	}
	return joined(files), r.readServiceFiles(ctx)
}

// loadProject has Compose read the project, but none of its files of variables and labels.
func (r *reader) loadProject(ctx context.Context, variables types.Mapping, substitute func(string, template.Mapping) (string, error), resolvesPaths bool) (*types.Project, error) {
	configure := cli.WithLoadOptions(func(o *loader.Options) {
		o.ResolvePaths, o.SkipResolveEnvironment, o.SkipResolveLabels = resolvesPaths, true, true
		if o.Interpolate != nil { // it is nil while the loader only looks for the files
			o.Interpolate.Substitute = substitute
		}
	})
	loaded, err := r.compose.LoadProject(ctx, api.ProjectLoadOptions{
		ProjectName: r.request.Group, ConfigPaths: r.request.Files, WorkingDir: r.request.Dir, Profiles: r.request.Profiles,
		EnvFiles:               []string{os.DevNull}, // or it would read .env
		OnUnsupportedAttribute: r.warnUnsupported,
		Offline:                r.request.Checkout.IsOnReplica(),
		ProjectOptionsFns:      []cli.ProjectOptionsFn{cli.WithEnv(variables.Values()), configure},
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the Compose project: %w", r.explain(err))
	}
	return loaded, nil
}

// explain adds the way on to some errors of Compose, which have no types.
func (r *reader) explain(err error) error {
	key, isUnknown := strings.CutSuffix(err.Error(), " false schema") // the validator's words
	broken := slices.IndexFunc(r.sources.files, func(s *source) bool { return s.syntax != nil })
	_, lacksRequired := errors.AsType[*template.MissingRequiredError](err)
	switch {
	case lacksRequired && r.request.Checkout != nil:
		return fmt.Errorf("%w; a variable that is not in the directory belongs in the cluster's secret %s", err, r.projectSecret())
	case broken >= 0 && strings.HasPrefix(err.Error(), "failed to parse "):
		return fmt.Errorf("%w%s", err, pastingHint(string(r.sources.files[broken].text)))
	case isUnknown:
		return r.sources.at(key[strings.LastIndex(key, " ")+1:], fmt.Errorf("%s is no key of a Compose file", key))
	case len(r.request.Files) == 1 && strings.Contains(err.Error(), "neither an image nor a build"):
		return fmt.Errorf("%w; %s", err, overrideHint)
	case strings.HasPrefix(err.Error(), "cannot override "):
		return fmt.Errorf("%w with a value of another type; to replace the earlier value, write !override before the later one", err)
	}
	return err
}

// isPublic reports whether a variable says nothing about the application.
func isPublic(variable string) bool {
	return slices.Contains([]string{"PWD", "HOME", "COMPOSE_PROJECT_NAME"}, variable)
}

// substitute notes the values that it inserts.
func (r *reader) substitute(text string, lookup template.Mapping) (string, error) {
	// The variables of an included file, which `environment: [NAME]` passes on, are visible only here.
	if value, found := lookup(text); found {
		r.mu.Lock()
		r.passed[text+"="+value] = true
		r.mu.Unlock()
	}
	var cut error
	text, err := template.Substitute(text, func(variable string) (string, bool) {
		value, found := lookup(variable)
		r.noteVariable(variable)
		cut = cmp.Or(cut, r.dollars.check(variable, value), r.checkSet(text, variable, found))
		if value != "" && !isPublic(variable) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.values[value] = true
		}
		return r.insert(value), found
	})
	return text, r.checkInserted(cmp.Or(cut, err))
}

// substituteRelatively keeps a path that begins with $PWD or $HOME from looking like a path of the node.
func substituteRelatively(text string, lookup template.Mapping) (string, error) {
	return template.Substitute(text, func(variable string) (string, bool) {
		switch variable {
		case "PWD":
			return ".", true
		case "HOME":
			return "~", true
		}
		return lookup(variable)
	})
}

func (r *reader) warnUnsupported(found []api.UnsupportedAttribute) {
	for _, a := range found {
		switch {
		case a.Path == "deploy.placement": // see placement
		case a.Path == "deploy.mode": // see warnIgnored
		case a.Path == "deploy.update_config": // see warnOfUpdateConfig
		case strings.HasPrefix(a.Path, "storage_opt."): // Compose passes it on, and the engine refuses what it does not know
		case a.Service != "":
			r.warnf("service %s: %s has no effect: %s", a.Service, a.Path, a.Reason)
		default:
			r.warnf("%s has no effect: %s", a.Path, a.Reason)
		}
	}
}

func (r *reader) checkProject() error {
	switch {
	case len(r.project.Jobs) > 0:
		return errors.New("a group cannot run jobs; make a job a service that others wait for with service_completed_successfully, or give it an x-corebox.schedule")
	case len(r.project.Services) == 0 && len(r.project.DisabledServices) > 0:
		return errors.New("all services of the project have profiles; choose one with --profile")
	case len(r.project.Services) == 0:
		return errors.New("the project has no services; " + overrideHint)
	}
	for _, profile := range r.request.Profiles {
		has := func(s types.ServiceConfig) bool { return slices.Contains(s.Profiles, profile) }
		mayBeGone := r.request.Checkout != nil // it is from the last deploy by hand, and a commit may remove it
		if profile != "*" && !mayBeGone && !slices.ContainsFunc(slices.Collect(maps.Values(r.project.Services)), has) {
			return fmt.Errorf("no service has the profile %q", profile)
		}
	}
	return r.project.CheckContainerNameUnicity()
}

// inOrder returns each service after the services that it depends on. The loader has refused cycles.
func (r *reader) inOrder() (names []string) {
	seen := map[string]bool{}
	var visit func(string)
	visit = func(name string) {
		if seen[name] {
			return
		}
		seen[name] = true
		for _, other := range slices.Sorted(maps.Keys(r.project.Services[name].DependsOn)) {
			visit(other)
		}
		names = append(names, name)
	}
	for _, name := range r.project.ServiceNames() {
		visit(name)
	}
	return names
}
