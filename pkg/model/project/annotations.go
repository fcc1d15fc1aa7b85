package project

// The annotations of a service's container. Unlike labels, they are in no event and no config hash.
const (
	// PreStopAnnotation has the pre_stop hooks for boxd, as a JSON list of the Engine API's exec requests.
	PreStopAnnotation = GroupLabel + ".pre-stop"
	// StartFirstAnnotation makes boxd leave the service's names to healthy replicas until the container is healthy too.
	StartFirstAnnotation = GroupLabel + ".start-first"
	// UpdatedAnnotation is set by boxd, at a `docker update`.
	UpdatedAnnotation = GroupLabel + ".updated"
)
