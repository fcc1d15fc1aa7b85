package spec

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/templates"
	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
)

// LogDrivers returns the names of all log drivers.
func LogDrivers() []string {
	return []string{"fluentd", "journald", "json-file", "local", "none", "syslog"}
}

// A LogSource is a container as its log driver sees it. The template of the option "tag" can use
// all fields and methods; their names are Docker's.
type LogSource struct {
	LogInfo
	Config map[string]string // the log options

	ContainerID, ContainerName           string // the name begins with a slash
	ContainerImageID, ContainerImageName string
	ContainerEntrypoint                  string
	ContainerArgs, ContainerEnv          []string
	ContainerLabels                      map[string]string
	ContainerCreated                     time.Time
	Hostname, Command                    string // of the host; of the container
}

// Tag returns the tag of the container's log entries; after an error, the default one.
func (s LogSource) Tag() (string, error) {
	if s.Config["tag"] == "" {
		return s.ID, nil
	}
	var tag strings.Builder
	t, err := templates.Parse(s.Config["tag"])
	if err == nil {
		err = t.Execute(&tag, tagData{LogSource: s})
	}
	if err != nil {
		return s.ID, invalid("invalid log opt 'tag': %v", err)
	}
	return tag.String(), nil
}

// Attributes returns the labels and variables that the log options select.
func (s LogSource) Attributes() map[string]string {
	env := map[string]string{}
	for _, line := range s.ContainerEnv {
		if key, value, ok := strings.Cut(line, "="); ok {
			env[key] = value
		}
	}
	found := map[string]string{}
	pick := func(option string, all map[string]string) {
		names, pattern := strings.Split(s.Config[option], ","), s.Config[option+"-regex"]
		for key, value := range all {
			matches, _ := regexp.MatchString(pattern, key) // checked when the container was created
			matches = matches && pattern != ""
			if matches || slices.Contains(names, key) {
				found[key] = value
			}
		}
	}
	pick("labels", s.ContainerLabels)
	pick("env", env)
	return found
}

// ExtraAttributes is Attributes for templates, which call it as (.ExtraAttributes nil).
func (s LogSource) ExtraAttributes(func(string) string) map[string]string { return s.Attributes() }

// LogBuffer returns how many bytes of output may wait for the log driver, or 0 if it blocks.
func LogBuffer(c container.LogConfig) int64 {
	if c.Config["mode"] != "non-blocking" {
		return 0
	}
	size, err := units.RAMInBytes(c.Config["max-buffer-size"])
	if err != nil || size <= 0 {
		return 1 << 20
	}
	return size
}

// tagData hides the method Tag from templates, which would call themselves without end.
type tagData struct {
	LogSource
	Tag string
}
