package project

import "encoding/json"

// TasksKey is the key of a Definition that has the service's Tasks. Release 0.4.0 refuses a field of
// Service that it does not know, and Compose ignores a key like this one.
const TasksKey = "x-corebox"

// ScheduledVerb is the helper's verb that a timer runs. It takes a group and a service.
const ScheduledVerb = "scheduled"

// Tasks is what a timer does for a service. At most one field is set.
type Tasks struct {
	Job    *Job    `json:"job,omitempty"`
	Backup *Backup `json:"backup,omitempty"`
}

// A Job is a service that has no containers, except for one at each time of its schedule.
type Job struct {
	Schedule string `json:"schedule"`
	Lock     string `json:"lock"` // whose holder has the timer
}

// A Backup says how restic saves a service's data. restic's image is the last of the service's Images.
type Backup struct {
	Schedule    string            `json:"schedule"`
	Repository  string            `json:"repository"`
	Environment map[string]string `json:"environment"`    // restic's, with the password
	Keep        map[string]int    `json:"keep,omitempty"` // by the X of restic's --keep-X
	// Dump writes the data to its standard output, and Restore reads that. Without them, the files are saved.
	Dump    []string `json:"dump,omitempty"`
	Restore []string `json:"restore,omitempty"`
	Live    bool     `json:"live,omitempty"` // the files are read while the service runs
}

// Tasks returns the zero value for most services.
func (s Service) Tasks() (t Tasks) {
	_ = json.Unmarshal(s.Definition[TasksKey], &t) // the reader has written it, if it is there
	return t
}

// When returns the schedule, or "".
func (t Tasks) When() string {
	switch {
	case t.Job != nil:
		return t.Job.Schedule
	case t.Backup != nil:
		return t.Backup.Schedule
	}
	return ""
}

// Kind begins the names of the units, and of the node's problem.
func (t Tasks) Kind() string {
	if t.Job != nil {
		return "job"
	}
	return "backup"
}

// Unit returns the name of a service's timer, and of the unit that this starts, without the extension.
func (t Tasks) Unit(group, service string) string { return t.Kind() + "-" + group + "." + service }
