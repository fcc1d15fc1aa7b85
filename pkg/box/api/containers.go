package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/base/signame"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
)

func (a *API) createContainer(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		container.CreateRequest
		MacAddress      network.HardwareAddr // for the first network, from older clients
		Cmd, Entrypoint words
	}
	raw, err := readRaw(r, &body)
	if err != nil {
		return err
	}
	ask := body.CreateRequest
	if ask.Config != nil {
		ask.Config.Cmd, ask.Config.Entrypoint = body.Cmd, body.Entrypoint
	}
	if len(body.MacAddress) > 0 {
		ask.HostConfig = cmp.Or(ask.HostConfig, &container.HostConfig{})
		ask.NetworkingConfig = cmp.Or(ask.NetworkingConfig, &network.NetworkingConfig{})
		first := cmp.Or(string(ask.HostConfig.NetworkMode), network.NetworkDefault)
		if n, err := a.Engine.Networks.Find(first); err == nil && ask.NetworkingConfig.EndpointsConfig[n.Name] != nil { // the mode may be its ID
			first = n.Name
		}
		settings := cmp.Or(ask.NetworkingConfig.EndpointsConfig[first], &network.EndpointSettings{})
		settings.MacAddress = body.MacAddress
		all := map[string]*network.EndpointSettings{}
		maps.Copy(all, ask.NetworkingConfig.EndpointsConfig)
		all[first], ask.NetworkingConfig.EndpointsConfig = settings, all
	}
	if n := ask.NetworkingConfig; n != nil && len(n.EndpointsConfig) > 1 && older(r, 44) {
		return invalid("Container cannot be created with multiple network endpoints: %s", strings.Join(slices.Sorted(maps.Keys(n.EndpointsConfig)), ", "))
	}
	if err := a.checkPlatform(&ask, r.FormValue("platform")); err != nil {
		return err
	}
	warnings := slices.Concat(unknownFields(raw), misplacedFields(raw), a.Engine.Ignored(ask))
	warnings = append(warnings, a.keepMetadataOpen(serviceOf(r), ask.Config)...)
	adaptHostConfig(r, &ask)
	fillPortBindings(ask.HostConfig)
	c, err := a.Engine.Create(strings.TrimPrefix(r.FormValue("name"), "/"), ask)
	if err != nil {
		return err
	}
	made := container.CreateResponse{ID: c.Record().ID, Warnings: append([]string{}, warnings...)}
	if i, err := a.find(c.Record().ImageID); err == nil && r.FormValue("platform") == "" && !image.Runs(image.Platform(), i.Config) {
		made.Warnings = append(made.Warnings, fmt.Sprintf(
			"The requested image's platform (%s) does not match the detected host platform (%s): use an image for this host, or register an emulator with binfmt_misc",
			i.Config.Platform(), image.Platform()))
	}
	return reply(w, http.StatusCreated, made)
}

// checkPlatform refuses an image that is for another machine than the one that was named.
func (a *API) checkPlatform(ask *container.CreateRequest, wanted string) error {
	if wanted == "" || ask.Config == nil {
		return nil
	}
	platform, err := parsePlatform(wanted)
	if err != nil {
		return err
	}
	found, err := a.find(ask.Config.Image)
	if err != nil {
		return err
	}
	if has := found.Config.Platform(); !satisfies(has, platform) {
		return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("image with reference %s was found but its platform (%s) does not match the specified platform (%s)", ask.Config.Image, has, platform))
	}
	return nil
}

// named calls do with the container that the path names.
func (a *API) named(r *http.Request, do func(*engine.Container) error) error {
	name := r.PathValue("name")
	if link := r.PathValue("link"); link != "" {
		name += "/" + link
	}
	c, err := a.Engine.Find(name)
	if err != nil {
		return err
	}
	return do(c)
}

// onContainer is the handler of a request that first finds the container in its path.
func (a *API) onContainer(handle func(http.ResponseWriter, *http.Request, *engine.Container) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		return a.named(r, func(c *engine.Container) error { return handle(w, r, c) })
	}
}

// tell says what was done with a container, if nothing went wrong.
func (a *API) tell(c *engine.Container, action events.Action, more map[string]string, err error) error {
	if err == nil {
		record := c.Record()
		a.Engine.Events.Container(action, &record, more)
	}
	return err
}

// tellPrune says how much room there is more on the disk.
func (a *API) tellPrune(kind events.Type, freed uint64) {
	a.Engine.Events.Tell(kind, events.ActionPrune, "", map[string]string{"reclaimed": strconv.FormatUint(freed, 10)})
}

func (a *API) done(w http.ResponseWriter, r *http.Request, do func(*engine.Container) error) error {
	return noContent(w, a.named(r, do))
}

// noContent responds with status 204 unless the request has failed.
func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// action is the handler of a request that has no parameters and gets no content.
func (a *API) action(do func(*engine.Container) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error { return a.done(w, r, do) }
}

func (a *API) startContainer(w http.ResponseWriter, r *http.Request) error {
	if r.FormValue("checkpoint") != "" {
		return noCheckpoints(w, r)
	}
	if r.ContentLength > int64(len("null\r\n")) {
		return invalid("starting container with non-empty request body was deprecated since API v1.22 and removed in v1.24: pass HostConfig to create")
	}
	return a.done(w, r, func(c *engine.Container) error {
		a.noteStarter(r, c)
		return a.Engine.Start(c)
	})
}

// halt reads how a container is to end.
func halt(r *http.Request) (how engine.Halt, err error) {
	if text := r.FormValue("t"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			return how, invalid("invalid number of seconds %q", text)
		}
		how.Wait = new(time.Duration(n) * time.Second)
	}
	if r.FormValue("signal") != "" {
		how.Signal, err = signal(r)
	}
	return how, err
}

// signal reads the signal that a request names.
func signal(r *http.Request) (syscall.Signal, error) {
	name := cmp.Or(r.FormValue("signal"), "KILL")
	signal, err := signame.Parse(name)
	if err != nil || signal == 0 {
		return 0, invalid("Invalid signal: %s", name)
	}
	return signal, nil
}

// halting is the handler of a request that stops a container, with a signal and a timeout.
func (a *API) halting(do func(*engine.Container, engine.Halt) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		how, err := halt(r)
		if err != nil {
			return err
		}
		return a.done(w, r, func(c *engine.Container) error { return do(c, how) })
	}
}

func (a *API) killContainer(w http.ResponseWriter, r *http.Request) error {
	signal, err := signal(r)
	if err != nil {
		return err
	}
	return a.done(w, r, func(c *engine.Container) error { return a.Engine.Kill(c, signal) })
}

func (a *API) removeContainer(w http.ResponseWriter, r *http.Request) error {
	if flag(r, "link") {
		return errdefs.ErrConflict.WithMessage("Conflict, cannot remove the default link name of the container")
	}
	if id := r.PathValue("name"); flag(r, "force") && slices.Contains(a.Engine.Unreadable(), id) {
		return noContent(w, a.Engine.RemoveUnreadable(id))
	}
	return a.done(w, r, func(c *engine.Container) error {
		return a.Engine.Remove(c, engine.Removal{Force: flag(r, "force"), Volumes: flag(r, "v")})
	})
}

func (a *API) waitContainer(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	condition := waitCondition(r)
	if !slices.Contains([]container.WaitCondition{container.WaitConditionNotRunning, container.WaitConditionNextExit, container.WaitConditionRemoved}, condition) {
		return invalid("invalid condition: %q", condition)
	}
	since := c.Record().FinishedAt
	w.Header().Set("Content-Type", "application/json")
	if !older(r, 30) { // older clients take the header for the exit
		w.WriteHeader(http.StatusOK)
		if err := http.NewResponseController(w).Flush(); err != nil { // the client starts the container when it has seen this
			return nil
		}
	}
	code, err := a.Engine.WaitSince(r.Context(), c, condition, since)
	answer := container.WaitResponse{StatusCode: int64(code)}
	if err != nil {
		answer.Error = &container.WaitExitError{Message: err.Error()}
	}
	return json.NewEncoder(w).Encode(answer)
}

func (a *API) listContainers(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "ancestor", "before", "expose", "exited", "health", "id", "isolation", "is-task", "label", "name", "network", "publish", "retired", "since", "status", "volume")
	if err != nil {
		return err
	}
	if err := wanted.checkStates(); err != nil {
		return err
	}
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	everything := flag(r, "all") || limit > 0 || len(wanted["status"]) > 0 || len(wanted["exited"]) > 0
	ports, err := wantedPorts(wanted)
	if err != nil {
		return err
	}
	newest, oldest, err := a.around(wanted)
	if err != nil {
		return err
	}
	list := []container.Summary{}
	records, health := []engine.Record{}, map[string]*container.Health{}
	for _, c := range a.Engine.List() {
		if record := c.Record(); (everything || active(&record)) && a.fits(wanted, c, &record) && ports(&record) && before(record.Created, newest) && record.Created.After(oldest) {
			records = append(records, record)
			health[record.ID] = c.Health()
		}
	}
	if isTraefik(r) {
		records = a.onlyServing(records)
	}
	slices.SortFunc(records, func(a, b engine.Record) int { return b.Created.Compare(a.Created) })
	if limit > 0 && len(records) > limit {
		records = records[:limit]
	}
	links := a.Engine.LinkNames()
	for _, record := range records {
		s := a.summary(&record)
		s.Names = append(s.Names, links[record.ID]...)
		if flag(r, "size") {
			s.SizeRw, s.SizeRootFs = a.Engine.Sizes(&record)
		}
		if h := health[record.ID]; h != nil && record.Status == container.StateRunning {
			s.Status += " (" + strings.Replace(string(h.Status), "starting", "health: starting", 1) + ")"
		}
		list = append(list, s)
	}
	a.correctImages(list)
	return reply(w, http.StatusOK, list)
}

func (a *API) summary(r *engine.Record) container.Summary {
	s := container.Summary{
		ID: r.ID, Names: []string{"/" + r.Name}, Image: r.Config.Image, ImageID: r.ImageID, Command: strings.Join(r.Args, " "), Created: r.Created.Unix(),
		Ports: portSummary(r), Labels: r.Config.Labels, State: r.Status, Status: status(r, time.Now()), Mounts: a.shownMounts(mountPoints(r)),
		NetworkSettings: &container.NetworkSettingsSummary{Networks: r.Networks},
	}
	s.HostConfig.NetworkMode, s.HostConfig.Annotations = string(r.Host.NetworkMode), r.Host.Annotations
	return s
}

// status says how a container is, for people.
func status(r *engine.Record, now time.Time) string {
	switch r.Status {
	case container.StateRunning:
		return "Up " + units.HumanDuration(now.Sub(r.StartedAt))
	case container.StatePaused:
		return "Up " + units.HumanDuration(now.Sub(r.StartedAt)) + " (Paused)"
	case container.StateRestarting:
		return fmt.Sprintf("Restarting (%d) %s ago", r.ExitCode, units.HumanDuration(now.Sub(r.FinishedAt)))
	case container.StateExited:
		return fmt.Sprintf("Exited (%d) %s ago", r.ExitCode, units.HumanDuration(now.Sub(r.FinishedAt)))
	}
	return "Created"
}

func portSummary(r *engine.Record) []container.PortSummary {
	list := []container.PortSummary{}
	for port, bindings := range ports(r) {
		if len(bindings) == 0 {
			list = append(list, container.PortSummary{PrivatePort: port.Num(), Type: string(port.Proto())})
		}
		for _, b := range bindings {
			public, _ := strconv.ParseUint(b.HostPort, 10, 16)
			list = append(list, container.PortSummary{IP: b.HostIP, PrivatePort: port.Num(), PublicPort: uint16(public), Type: string(port.Proto())})
		}
	}
	slices.SortFunc(list, func(a, b container.PortSummary) int {
		return cmp.Or(cmp.Compare(a.PrivatePort, b.PrivatePort), cmp.Compare(a.Type, b.Type), a.IP.Compare(b.IP))
	})
	return list
}
