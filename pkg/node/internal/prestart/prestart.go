// Package prestart reads from the text of services what they will need in order to start: images
// and secrets. Package provision gets those before it stops anything. It does no I/O.
package prestart

import (
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
)

// Units are services by name, each with its drop-ins appended.
type Units map[string]string

// Needs are what must be on the node.
type Needs struct {
	Secrets []string
	Images  []Image
}

// An Image is one that a service pulls or runs.
type Image struct {
	Name, Platform string
	Pull           string // always, missing or never
	AuthFile       string // in the format of Docker's config.json; empty for root's own
	Optional       bool   // the service starts even if the pull fails
}

// Needs returns those of a service and of the services that start before it. It leaves out what
// only running them would tell, such as an image that a script may load or log in for.
func (units Units) Needs(name string) Needs {
	r := reader{units: units, seen: map[string]bool{}}
	r.read(name, true)
	return r.Needs
}

type reader struct {
	Needs
	units  Units
	seen   map[string]bool
	opaque bool // an earlier command may provide images or credentials
}

func (r *reader) read(name string, required bool) {
	prefix, instance, _ := strings.Cut(strings.TrimSuffix(name, ".service"), "@")
	if prefix == "corebox-secret" && required && !strings.Contains(instance, "%") {
		r.Secrets = append(r.Secrets, instance)
	}
	text, defined := r.units[name]
	if !defined {
		text = r.units[prefix+"@.service"]
	}
	if r.seen[name] || text == "" {
		return
	}
	r.seen[name] = true
	s := parse(text)
	for _, other := range s.words("Requires") {
		r.read(other, required)
	}
	for _, other := range slices.Concat(s.words("Wants"), s.words("After")) {
		r.read(other, false)
	}
	// Another user has other credentials, and a condition may keep the service from running here.
	if len(s["User"]) > 0 || s.hasCondition() {
		r.opaque = r.opaque || s.finishes()
		return
	}
	r.readCommands(s, required)
}

func (r *reader) readCommands(s service, required bool) {
	variables := s.variables()
	copies := map[string]string{} // to their sources
	for i, line := range slices.Concat(s["ExecStartPre"], s["ExecStart"]) {
		command := strings.TrimLeft(line, "@-:+!")
		ignoresFailure := strings.Contains(line[:len(line)-len(command)], "-")
		words := split(expand(command, variables))
		image, verb := parseCommand(words, variables)
		isDaemon := i >= len(s["ExecStartPre"]) && !s.finishes()
		switch {
		case image.Name != "" && !r.opaque && required:
			image.Optional = ignoresFailure
			if source, copied := copies[image.AuthFile]; copied {
				image.AuthFile = source
			}
			if !strings.ContainsAny(image.Name+image.Platform+image.AuthFile, "$%") {
				r.Images = append(r.Images, image)
			}
		case len(words) > 2 && path.Base(words[0]) == "install":
			copies[words[len(words)-1]] = words[len(words)-2]
		case !isDaemon && !harmless(words, verb):
			r.opaque = true
		}
	}
}

// harmless reports whether a command is known to leave images and credentials alone.
func harmless(words []string, verb string) bool {
	if verb != "" {
		return slices.Contains(strings.Fields("run create pull rm stop kill network volume follow"), verb)
	}
	return len(words) == 0 || slices.Contains(strings.Fields("mkdir chmod chown rm touch sleep true"), path.Base(words[0]))
}

// A service has the values of its keys, whatever their sections.
type service map[string][]string

func parse(text string) service {
	s := service{}
	options, _ := unit.DeserializeOptions(strings.NewReader(text)) // the plan reports what is invalid
	for _, o := range options {
		s[o.Name] = append(s[o.Name], strings.ReplaceAll(o.Value, "\\\n", " "))
		if o.Value == "" {
			delete(s, o.Name)
		}
	}
	return s
}

func (s service) words(key string) []string { return split(strings.Join(s[key], " ")) }

// finishes reports whether other services wait for the end of its ExecStart.
func (s service) finishes() bool { return slices.Contains(s["Type"], "oneshot") }

func (s service) hasCondition() bool {
	for key := range s {
		if strings.HasPrefix(key, "Condition") || key == "ExecCondition" {
			return true
		}
	}
	return false
}

// variables returns those of Environment=. With an EnvironmentFile=, their values are not known.
func (s service) variables() map[string]string {
	variables := map[string]string{}
	for _, word := range s.words("Environment") {
		key, value, _ := strings.Cut(word, "=")
		if len(s["EnvironmentFile"]) > 0 {
			value = "$" + key
		}
		variables[key] = value
	}
	return variables
}
