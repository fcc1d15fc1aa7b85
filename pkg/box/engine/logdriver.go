package engine

import (
	"maps"
	"os"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/internal/logdriver"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

func logSource(r *Record) spec.LogSource {
	image := strings.TrimPrefix(r.ImageID, "sha256:")
	hostname, _ := os.Hostname() // uname does not fail
	return spec.LogSource{
		LogInfo: spec.LogInfo{
			ID: r.ID[:12], FullID: r.ID, Name: r.Name, ImageID: image[:min(12, len(image))], ImageFullID: r.ImageID, ImageName: r.Config.Image, DaemonName: "boxd",
		},
		Config: r.Host.LogConfig.Config, Hostname: hostname, Command: strings.Join(r.Args, " "),
		ContainerID: r.ID, ContainerName: "/" + r.Name, ContainerImageID: r.ImageID, ContainerImageName: r.Config.Image, ContainerCreated: r.Created,
		ContainerEntrypoint: r.Args[0], ContainerArgs: r.Args[1:], ContainerEnv: r.Config.Env, ContainerLabels: r.Config.Labels,
	}
}

// LogAttributes returns what the records in a container's log file carry besides the line, and
// what 'docker logs --details' shows.
func (r *Record) LogAttributes() map[string]string {
	source := logSource(r)
	attributes := source.Attributes()
	driver := r.Host.LogConfig.Type
	if source.Config["tag"] != "" && (driver == "json-file" || driver == "local") {
		attributes["tag"], _ = source.Tag()
	}
	return attributes
}

// EffectiveLogConfig returns a container's log options with the limits that apply by default.
func (r *Record) EffectiveLogConfig() container.LogConfig {
	c := r.Host.LogConfig
	if c.Type == "none" || r.More.Log != "" || c.Config["max-size"] != "" {
		return c
	}
	size, files := logLimits(c)
	names := [2]string{"max-size", "max-file"}
	if c.Type != "json-file" && c.Type != "local" { // the file is only a copy
		names = [2]string{"cache-max-size", "cache-max-file"}
	}
	c.Config = map[string]string{names[0]: strconv.FormatInt(size>>20, 10) + "m", names[1]: strconv.Itoa(files)}
	maps.Copy(c.Config, r.Host.LogConfig.Config)
	return c
}

// configureLogDriver tells a shim what the container's log driver and its options ask for.
func configureLogDriver(s *shim.Config, r *Record) {
	c, source := r.Host.LogConfig, logSource(r)
	tag, _ := source.Tag() // after an error it is the default
	s.Logging = &shim.Logging{Attrs: r.LogAttributes(), Buffer: spec.LogBuffer(c)}
	switch c.Type {
	case "journald":
		fields := []string{ // as Docker's
			"CONTAINER_ID", r.ID[:12], "CONTAINER_ID_FULL", r.ID, "CONTAINER_NAME", r.Name, "IMAGE_NAME", r.Config.Image, "CONTAINER_TAG", tag, "SYSLOG_IDENTIFIER", tag,
		}
		for key, value := range source.Attributes() {
			if name := journalField(key); name != "" {
				fields = append(fields, name, value)
			}
		}
		s.Journal = shim.JournalFields(fields...)
	case "syslog", "fluentd":
		fields := map[string]string{"container_id": r.ID, "container_name": "/" + r.Name}
		maps.Copy(fields, source.Attributes())
		s.Logging.Remote = &logdriver.Config{Driver: c.Type, Options: c.Config, Tag: tag, Fields: fields}
	}
}

// journalField turns a label or variable into a name that journald accepts from a client.
func journalField(key string) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z':
			return r - 'a' + 'A'
		case r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
			return r
		}
		return '_'
	}, key)
	return strings.TrimLeft(name, "_")
}
