package project

import "time"

// A State says in a word what a service or an application does.
type State string

// The states.
const (
	Running   State = "running"
	Starting  State = "starting"
	Failing   State = "failing"
	Stopped   State = "stopped"
	Completed State = "completed"
	Standby   State = "standby"
	Scheduled State = "scheduled"
)

// Vitals are what a service does on one node. They have no hidden value, and no output of a container.
type Vitals struct {
	Service    string    `json:"service"`
	State      State     `json:"state"`
	Problem    string    `json:"problem,omitempty"` // completes the sentence "service NAME ..."
	Containers []string  `json:"containers"`
	Running    int       `json:"running"`
	Wanted     int       `json:"wanted"`
	Started    time.Time `json:"started,omitzero"` // of the newest container that runs
	Restarts   int       `json:"restarts"`
	LastExit   string    `json:"lastExit,omitempty"` // the cause of the last restart
	Usage      Usage     `json:"usage,omitzero"`
	History    []Usage   `json:"history,omitempty"` // of the last hour, oldest first
}

// Usage is that of all containers of a service on a node.
type Usage struct {
	Time   time.Time `json:"time"`
	CPU    float64   `json:"cpu"`    // in percent of one core
	Memory uint64    `json:"memory"` // in bytes, without the page cache that is not in use
}
