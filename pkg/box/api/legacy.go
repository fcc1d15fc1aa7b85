package api

import (
	"encoding/json"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// What the versions of the API that we speak have, and moby's types have no more.

// words are a list of strings, or one alone.
type words []string

func (w *words) UnmarshalJSON(text []byte) error {
	if text[0] == '"' {
		*w = words{""}
		return json.Unmarshal(text, &(*w)[0])
	}
	return json.Unmarshal(text, (*[]string)(w))
}

// An event of a container or an image says three things a second time.
type event struct {
	Status events.Action `json:"status,omitempty"`
	ID     string        `json:"id,omitempty"`
	From   string        `json:"from,omitempty"`
	events.Message
}

func newEvent(m events.Message) event {
	if m.Type != events.ContainerEventType && m.Type != events.ImageEventType {
		return event{Message: m}
	}
	return event{m.Action, m.Actor.ID, m.Actor.Attributes["image"], m}
}

// fullConfig is the configuration of an image before 1.50: a container's, with all that is empty.
func fullConfig(c v1.Config) *container.Config {
	full, _ := engine.Merge(&container.Config{OnBuild: c.OnBuild, ArgsEscaped: c.ArgsEscaped}, c)
	full.Labels = c.Labels
	return full
}
