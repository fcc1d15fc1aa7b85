package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/internal/cluster/census"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const composeFile = "compose.yaml"

// A run brings up one assignment.
type run struct {
	*survey
	mode    mode
	due     map[string]bool // the services that a repair concerns
	held    project.Hold    // as it was when the run took the lock
	compose api.Compose
	project *types.Project

	// changing is held while Compose changes containers: two calls would both create a network.
	changing sync.Mutex
}

func readServices(l project.Local, a project.Assignment) ([]service, error) {
	var services []service
	for _, assigned := range a.Services {
		s, err := l.Service(assigned.Part)
		if err != nil {
			return nil, fmt.Errorf("cannot read service %s: %w", assigned.Name, err)
		}
		one := newService(s)
		one.changed, one.balanced, one.consent = assigned.Changed, assigned.Balanced, assigned.Consent
		services = append(services, one)
	}
	return services, nil
}

func (n Node) newCompose() (api.Compose, error) {
	// The only question is whether to delete a volume whose options have changed.
	refuse := func(question string, _ bool) (bool, error) {
		statement, _, _ := strings.Cut(question, ". Recreate")
		return false, fmt.Errorf("%s, and a group never deletes data; give the volume a new name, or remove it with 'docker volume rm'", statement)
	}
	return compose.NewComposeService(n.Docker, compose.WithPrompt(refuse), compose.WithOutputStream(n.Docker.Err()))
}

// open decides what the services get, and writes the node's compose.yaml. In a trial it stops nothing.
func (n Node) open(ctx context.Context, l project.Local, a project.Assignment, m mode) (*run, error) {
	services, err := readServices(l, a)
	if err != nil {
		return nil, err
	}
	if err := dropSpentConsents(l, a.Document, services, m); err != nil {
		return nil, err
	}
	r := &run{mode: m, held: l.Hold()}
	r.survey, err = n.survey(ctx, l, a.Document, services)
	if err != nil {
		return nil, err
	}
	r.restores = !m.trial
	r.due = due(l, services, r.found, m.repairs)
	if err := r.record(m); err != nil {
		return nil, err
	}
	if err := r.refuseLosses(ctx); err != nil {
		return nil, err
	}
	if !m.trial && m.repairs == nil { // a repair would not start them again
		for _, s := range r.services {
			if err := r.stopWriters(ctx, s); err != nil {
				return nil, err
			}
		}
	}
	if err := r.keepData(ctx); err != nil {
		return nil, err
	}
	if !m.trial { // whatever else fails, a service that has moved away must not go on here
		if err := r.removeOthers(ctx); err != nil {
			return nil, err
		}
	}
	r.keepImages(ctx)
	if err := writeIfChanged(l.Path(composeFile), render(l, a.Document, r.services)); err != nil {
		return nil, err
	}
	r.compose, r.project, err = n.load(ctx, l, r.services)
	return r, err
}

// refuseLosses ends a trial that would replace or abandon data without consent.
func (r *run) refuseLosses(ctx context.Context) error {
	seeds := r.seeds()
	for _, s := range r.services {
		if !r.mode.trial || !s.changed {
			continue
		}
		for _, p := range slices.Concat(r.lossProblems(ctx, s), seeds.problems(s, r.services)) {
			if p.Fatal {
				return errors.New(p.String())
			}
		}
	}
	return nil
}

// keepImages leaves a service the name that it has for an image, because another would replace its containers.
func (r *run) keepImages(ctx context.Context) {
	for _, s := range r.services {
		for _, c := range r.containersOf(s.Name) {
			if c.Image != s.imageID || c.Config.Image == field[string](s.Definition, "image") {
				continue
			}
			if old, err := r.Docker.Client().ImageInspect(ctx, c.Config.Image); err == nil && old.ID == s.imageID {
				s.Definition["image"] = encode(c.Config.Image)
			}
		}
	}
}

// load reads the node's compose.yaml.
func (n Node) load(ctx context.Context, l project.Local, services []service) (api.Compose, *types.Project, error) {
	service, err := n.newCompose()
	if err != nil {
		return nil, nil, err
	}
	loaded, err := service.LoadProject(ctx, api.ProjectLoadOptions{ProjectName: l.Group, ConfigPaths: []string{l.Path(composeFile)}, Offline: true})
	if err != nil {
		return nil, nil, err
	}
	for _, s := range slices.Backward(services) {
		maps.Copy(loaded.Environment, s.Variables)
	}
	return service, loaded, nil
}

// Project returns an assignment as Compose reads it on a node that has no containers.
func (n Node) Project(ctx context.Context, l project.Local, a project.Assignment) (*types.Project, error) {
	services, err := readServices(l, a)
	if err != nil {
		return nil, err
	}
	if err := writeIfChanged(l.Path(composeFile), render(l, a.Document, services)); err != nil {
		return nil, err
	}
	_, loaded, err := n.load(ctx, l, services)
	return loaded, err
}

// up replaces each service once its dependencies are ready, so that the old one serves until then.
func (r *run) up(ctx context.Context) error {
	if r.mode.repairs != nil && len(r.due) == 0 {
		return nil
	}
	replacesNetworks, err := r.planNetworks(ctx)
	if err != nil {
		return err
	}
	for _, s := range r.services { // Compose looks for those of all services, whichever it creates
		if err := r.createExternalNetworks(ctx, s); err != nil {
			return err
		}
	}
	if err := r.removeOthers(ctx); err != nil {
		return err
	}
	if replacesNetworks {
		if err := r.replaceNetworks(ctx); err != nil {
			return err
		}
		r.mode.repairs = nil // that has stopped other services too
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	finished := map[string]chan struct{}{}
	for _, s := range r.services {
		finished[s.Name] = make(chan struct{})
	}
	failures := make([]error, len(r.services))
	var running sync.WaitGroup
	for i, s := range r.services {
		running.Go(func() {
			defer close(finished[s.Name])
			for name := range r.project.Services[s.Name].DependsOn {
				<-finished[name]
			}
			isSpared := r.mode.repairs != nil && !r.due[s.Name]
			if ctx.Err() != nil || isSpared {
				return
			}
			err := r.upService(ctx, s)
			switch {
			case err == nil:
			case !r.mode.trial:
				failures[i] = fmt.Errorf("service %s %w", s.Name, err)
			case s.changed:
				failures[i] = fmt.Errorf("service %s %w", s.Name, err)
				cancel(failures[i])
			default: // it was broken before
				r.warnf(r.local, "service %s %v", s.Name, err)
			}
		})
	}
	running.Wait()
	if cause := context.Cause(ctx); errors.Is(cause, errReassigned) {
		return cause
	}
	if failure := cmp.Or(failures...); failure != nil {
		return cmp.Or(firstFailure(ctx), failure)
	}
	if err := ctx.Err(); err != nil {
		return errors.New("the services did not start in time")
	}
	r.removeOldImages(ctx)
	return r.shipment().sweep()
}

// firstFailure returns the failure that has ended the others' work, if there is one.
func firstFailure(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != ctx.Err() {
		return cause
	}
	return nil
}

// upService returns an error that completes the sentence "service NAME ...".
func (r *run) upService(ctx context.Context, s service) error {
	isDue := r.mode.trial && s.changed
	switch isHeld := r.held.Has(s.Name); {
	case isHeld && isDue:
		return errHeld
	case isHeld:
		return nil
	}
	if s.Once && !isDue {
		return r.clearFailed(ctx, s)
	}
	isJob := r.mode.boot && s.Completes
	if isJob && r.hasCompletedSinceBoot(ctx, s) {
		return nil
	}
	if text := r.lostVolume(ctx, s); text != "" {
		return errors.New(text)
	}
	if err := awaitSecrets(ctx, r.local, s); err != nil {
		return err
	}
	if err := r.awaitDependencies(ctx, s); err != nil {
		return err
	}
	err := r.replace(ctx, s)
	if _, didStart := errors.AsType[notServing](err); didStart {
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot start: %w", err)
	}
	if s.Once {
		return r.awaitState(ctx, s, completed)
	}
	if isJob {
		_ = os.MkdirAll(filepath.Dir(r.bootMark(s)), 0o755)
		_ = os.WriteFile(r.bootMark(s), nil, 0o600) // without it, a retry runs it again
	}
	return nil
}

// bootMark is the file that says that a service has been started in this boot.
func (r *run) bootMark(s service) string {
	return filepath.Join(r.Root, project.RunDir, r.local.Group+"."+s.Name)
}

func (r *run) hasCompletedSinceBoot(ctx context.Context, s service) bool {
	if _, err := os.Stat(r.bootMark(s)); err != nil {
		return false
	}
	return r.isIn(ctx, s, completed)
}

func awaitSecrets(ctx context.Context, l project.Local, s service) error {
	for _, name := range s.Secrets {
		err := await(ctx, func() (bool, error) {
			info, err := os.Stat(secretPath(l, name))
			return err == nil && info.Mode().IsRegular(), nil
		})
		if err != nil {
			return fmt.Errorf("lacks the secret %s: %w", name, err)
		}
	}
	return nil
}

func (r *run) awaitDependencies(ctx context.Context, s service) error {
	if r.mode.trial && !s.changed {
		return nil
	}
	waiting := ctx
	if !r.mode.trial {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, r.mode.patience)
		defer cancel()
	}
	dependencies := r.project.Services[s.Name].DependsOn
	for _, other := range r.services {
		dependency := dependencies[other.Name]
		isElsewhere := other.Lock != nil && !other.Lock.Holds(r.Root)
		if dependency.Condition != types.ServiceConditionHealthy || isElsewhere || r.held.Has(other.Name) { // its release needs the lock
			continue
		}
		err := r.awaitState(waiting, other, healthy)
		if err != nil && r.mode.trial && dependency.Required {
			return fmt.Errorf("waits for %s, which %w", other.Name, err)
		}
		if err != nil {
			r.warnf(r.local, "starting %s, although %s %v", s.Name, other.Name, err)
		}
	}
	return context.Cause(ctx)
}

// replace is `docker compose up --no-deps SERVICE`. Once begun it is not interrupted, which would
// leave the service without a container.
func (r *run) replace(ctx context.Context, s service) error {
	r.changing.Lock()
	defer r.changing.Unlock()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	interruptible, ctx := ctx, context.WithoutCancel(ctx)
	one, err := r.project.WithSelectedServices([]string{s.Name}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	if s.Lock != nil { // its unit starts the new container when the old one has stopped
		unlock, err := lock(ctx, r.local.Path("lock."+s.Name))
		if err != nil {
			return err
		}
		defer unlock()
	}
	if err := r.deliver(ctx, s); err != nil {
		return err
	}
	defer r.remember(ctx, r.local)
	if err := r.roll(interruptible, one, s); err != nil {
		return err
	}
	if err := r.create(ctx, one, s); err != nil || s.Lock != nil {
		return err
	}
	if s.Once && r.isIn(ctx, s, completed) { // in an earlier turn for this revision
		return nil
	}
	if err := r.stopIfStranded(ctx, s); err != nil {
		return err
	}
	return r.compose.Start(ctx, r.local.Group, api.StartOptions{Project: one, Services: []string{s.Name}})
}

func createOptions(services ...string) api.CreateOptions {
	return api.CreateOptions{Services: services, Recreate: api.RecreateDiverged, RecreateDependencies: api.RecreateNever, Inherit: true, IgnoreOrphans: true}
}

// deliver updates a service's files. It stops a service that could write to one of them meanwhile.
func (r *run) deliver(ctx context.Context, s service) error {
	if r.seeds().wouldChange(s, r.services) {
		if err := r.stop(ctx, s.Name); err != nil {
			return err
		}
	}
	if !r.mode.trial {
		return r.shipment().deliver(s)
	}
	if err := r.refuseLateLosses(ctx, s); err != nil {
		return err
	}
	seeds := r.seeds()
	for _, p := range seeds.problems(s, r.services) {
		if p.Fatal && s.changed {
			return errors.New("it " + p.Text)
		}
	}
	if err := seeds.noteOverwrites(s, r.services); err != nil {
		return err
	}
	return r.shipment().deliver(s)
}

func (r *run) create(ctx context.Context, one *types.Project, s service) error {
	if err := r.offerVolumes(ctx, s); err != nil {
		return err
	}
	options := createOptions(s.Name)
	if err := r.compose.Create(ctx, one, options); err != nil {
		return err
	}
	facts, err := r.facts(ctx, r.local)
	if err != nil {
		return err
	}
	// Compose looks at the networks only of containers that run.
	w := census.WantOf(r.local, s.Service)
	if !slices.ContainsFunc(facts.Containers, func(c container.InspectResponse) bool { return w.Owns(c) && w.Detached(c, facts.Networks) != "" }) {
		return nil
	}
	options.Recreate = api.RecreateForce
	return r.compose.Create(ctx, one, options)
}
