package spec

import (
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/container"
)

// Quadlet units use these annotations for options of podman that Docker's API lacks.
const (
	// TimezoneAnnotation is podman's --tz: a name such as Europe/Paris, or "local" for the node's zone.
	TimezoneAnnotation = "io.corebox.timezone"
	// HealthActionAnnotation is podman's --health-on-failure: none, kill or stop.
	HealthActionAnnotation = "io.corebox.health-on-failure"
)

func checkPodmanAnnotations(host *container.HostConfig) error {
	if zone, isSet := host.Annotations[TimezoneAnnotation]; isSet && !filepath.IsLocal(zone) {
		return invalid("invalid annotation %s: use local, or a name such as Europe/Paris", TimezoneAnnotation)
	}
	if action, isSet := host.Annotations[HealthActionAnnotation]; isSet && !slices.Contains([]string{"none", "kill", "stop"}, action) {
		return invalid("invalid annotation %s: use none, kill or stop", HealthActionAnnotation)
	}
	return nil
}
