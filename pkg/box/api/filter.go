package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/image"
)

func invalid(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

// filters are what a list is to be cut down to: any of the values of each name.
type filters map[string][]string

// parseFilters reads the parameter "filters", a JSON object of lists or, as it was long ago,
// of objects whose keys count. Names that are not known are an error.
func parseFilters(r *http.Request, known ...string) (filters, error) {
	f := filters{}
	text := r.FormValue("filters")
	if text == "" {
		return f, nil
	}
	var raw map[string]json.RawMessage
	if err := json.Unmarshal([]byte(text), &raw); err != nil {
		return nil, invalid("invalid filter: %v", err)
	}
	for name, values := range raw {
		if !slices.Contains(known, name) {
			return nil, invalid("invalid filter '%s'", name)
		}
		var list []string
		if json.Unmarshal(values, &list) != nil {
			var set map[string]bool
			if err := json.Unmarshal(values, &set); err != nil {
				return nil, invalid("invalid filter '%s'", name)
			}
			for value, on := range set {
				if on {
					list = append(list, value)
				}
			}
		}
		f[name] = list
	}
	return f, nil
}

// any says whether one of the values of a name fits, or none is asked for.
func (f filters) any(name string, fits func(value string) bool) bool {
	values := f[name]
	return len(values) == 0 || slices.ContainsFunc(values, fits)
}

// matches says whether text matches one of the regular expressions of a name, or none is asked for.
func (f filters) matches(name, text string) bool {
	return f.any(name, func(pattern string) bool {
		matched, _ := regexp.MatchString(pattern, text) // as in dockerd, an invalid one matches only itself
		return matched || pattern == text
	})
}

// checkStates refuses values of the filters status, health and exited that no container can have.
func (f filters) checkStates() error {
	for name, check := range map[string]func(string) error{
		"status": func(v string) error { return container.ValidateContainerState(container.ContainerState(v)) },
		"health": func(v string) error { return container.ValidateHealthStatus(container.HealthStatus(v)) },
		"exited": func(v string) error { _, err := strconv.Atoi(v); return err },
	} {
		for _, value := range f[name] {
			if check(value) != nil {
				return invalid("invalid filter '%s=%s'", name, value)
			}
		}
	}
	return nil
}

// flag returns the value of a filter that is true or false.
func (f filters) flag(name string) (value, given bool, err error) {
	for _, text := range f[name] {
		if !slices.Contains([]string{"1", "true", "0", "false"}, text) {
			return false, false, invalid("invalid filter '%s=%s'", name, text)
		}
		on := text == "1" || text == "true"
		if given && on != value {
			return false, false, invalid("invalid filter '%s': it is both true and false", name)
		}
		value, given = on, true
	}
	return value, given, nil
}

// labels says whether labels hold all that are asked for, NAME or NAME=VALUE, and nothing that
// is not wanted.
func (f filters) labels(labels map[string]string) bool {
	has := func(label string) bool {
		name, value, exact := strings.Cut(label, "=")
		have, ok := labels[name]
		return ok && (!exact || have == value)
	}
	lacks := func(label string) bool { return !has(label) }
	return !slices.ContainsFunc(f["label"], lacks) && !slices.ContainsFunc(f["label!"], has)
}

// until returns the time that the filter of that name gives: a moment, or how long ago; zero
// if there is none. Of several, the earliest counts.
func (f filters) until() (earliest time.Time, err error) {
	for _, text := range f["until"] {
		limit, err := parseLimit(text)
		if err != nil {
			return time.Time{}, err
		}
		if before(limit, earliest) {
			earliest = limit
		}
	}
	return earliest, nil
}

// parseLimit never returns the zero time without an error: prune would take that for no limit.
func parseLimit(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, invalid("invalid filter 'until=': it is a duration such as 24h, or a timestamp")
	}
	ago, err := time.ParseDuration(text)
	if err == nil && text != "0" { // that is a Unix time
		return time.Now().Add(-ago), nil
	}
	limit, err := parseTime(text)
	if limit.IsZero() {
		limit = time.Unix(0, 0)
	}
	return limit, err
}

// before says whether something is older than a limit, or there is no limit.
func before(t, limit time.Time) bool { return limit.IsZero() || t.Before(limit) }

// actors are the kinds of things that events can be asked about by name, but for images. Some are
// not there, and so never do anything.
func actors() []events.Type {
	return []events.Type{
		events.ContainerEventType, events.NetworkEventType, events.VolumeEventType, events.DaemonEventType, events.PluginEventType,
		events.ServiceEventType, events.NodeEventType, events.SecretEventType, events.ConfigEventType,
	}
}

func (f filters) event(m events.Message) bool {
	actor := func(kind events.Type) func(string) bool {
		return func(value string) bool {
			return m.Type == kind && (strings.HasPrefix(m.Actor.ID, value) || m.Actor.Attributes["name"] == value)
		}
	}
	return f.any("type", func(v string) bool { return v == string(m.Type) }) &&
		f.any("event", func(v string) bool { return string(m.Action) == v || strings.HasPrefix(string(m.Action), v+":") }) &&
		f.any("scope", func(v string) bool { return v == m.Scope }) &&
		!slices.ContainsFunc(actors(), func(kind events.Type) bool { return !f.any(string(kind), actor(kind)) }) &&
		f.any("image", func(v string) bool { return actor(events.ImageEventType)(v) || namesImage(m, v) }) &&
		f.labels(m.Actor.Attributes)
}

// namesImage says whether an event is about an image or one of its containers. Without a tag,
// wanted stands for all tags.
func namesImage(m events.Message, wanted string) bool {
	name := m.Actor.Attributes["image"]
	if m.Type == events.ImageEventType {
		name = m.Actor.Attributes["name"]
	}
	ref, err := image.Parse(name)
	return name == wanted || err == nil && image.Repository(ref) == wanted
}
