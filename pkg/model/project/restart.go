package project

import "time"

// RestartVerb is the helper's verb for RunRestart.
const RestartVerb = "restart"

// A Restart asks the node's planner to restart containers of one group.
type Restart struct {
	Group      string
	Containers []string // by name, in order
	// Standby is a service whose unit the caller restarts itself, once nothing is in the way.
	Standby string
	// SkipsIdle leaves out the containers that are gone, were stopped or have done their work.
	SkipsIdle bool
	// Patience is set by helpercall.RunRestart.
	Patience time.Duration
}

// StandbyUnit names the unit that runs a service while the node holds its lock.
func StandbyUnit(group, service string) string {
	return "compose-" + group + "." + service + ".service"
}
