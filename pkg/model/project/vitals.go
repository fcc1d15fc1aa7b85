package project

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// A State says in a word what a service or an application does.
type State string

// The states.
const (
	Running   State = "running"
	Starting  State = "starting"
	Failing   State = "failing"
	Stopped   State = "stopped"
	Completed State = "completed"
	Failed    State = "failed" // the last run of a migration, whose deploy was reverted
	Standby   State = "standby"
	Scheduled State = "scheduled"
)

// The values of Vitals.Problem that programs compare with. Other releases do too, so they never change.
const (
	WaitsForDeploy  = "waits for the deploy" // the service is between two steps of one
	NotStarted      = "has not started"
	CannotStart     = "cannot start"     // the engine has failed to start the container
	KeepsRestarting = "keeps restarting" // a cause may follow
)

// Vitals are what a service does on one node. They have no hidden value, and no output of a container.
type Vitals struct {
	Service    string    `json:"service"`
	State      State     `json:"state"`
	Problem    string    `json:"problem,omitempty"` // completes the sentence "service NAME ..."
	Containers []string  `json:"containers"`
	Running    int       `json:"running"`
	Wanted     int       `json:"wanted"`
	Started    time.Time `json:"started,omitzero"`  // of the newest container that runs
	Finished   time.Time `json:"finished,omitzero"` // the last exit of a container
	Restarts   int       `json:"restarts"`
	LastExit   string    `json:"lastExit,omitempty"` // the cause of the last restart
	Usage      Usage     `json:"usage,omitzero"`
	History    []Usage   `json:"history,omitempty"` // of the last hour, oldest first

	// Remedy says what to do about Problem.
	Remedy finding.Remedy `json:"remedy,omitzero"`
	// Uptime is the time since Started by the node's clock, from which the caller's may differ.
	Uptime time.Duration `json:"uptime,omitempty"`
	// IsCovered says that Problem concerns a handover, during which enough other containers serve.
	IsCovered bool `json:"covered,omitempty"`

	// OOMKilled says that the kernel has killed some process of the containers for memory, also if they ran on.
	OOMKilled   bool      `json:"oomKilled,omitempty"`
	LastOOMKill time.Time `json:"lastOOMKill,omitzero"` // zero if noded did not see it
}

// IsWaiting reports whether the next step is up to a deploy.
func (v Vitals) IsWaiting() bool { return v.Problem == WaitsForDeploy }

// Usage is what all containers of a service on a node use together.
type Usage struct {
	Time   time.Time `json:"time"`
	CPU    float64   `json:"cpu"`    // in percent of one core
	Memory uint64    `json:"memory"` // in bytes, without the page cache that is not in use
}

// GroupVitals is a line of a node's response about all its groups.
type GroupVitals struct {
	Group    string   `json:"group"`
	Services []Vitals `json:"services"`
	Failure  string   `json:"failure,omitempty"` // why they are not known
}
