package project

import (
	"path"
	"strings"
)

// The directories of projects on a node.
const (
	// AssignmentsDir has GROUP.json, which a trial writes and reverts like any file of a config.
	AssignmentsDir = "/etc/corebox/compose"
	// DataDir has a directory for each group, which outlasts the group.
	DataDir = "/var/lib/corebox/compose"
	// BlobDir has GROUP/DIGEST for each file of a built image, and for each Archive, on a replica.
	BlobDir = "/var/lib/corebox/images"
	// FilesDir, in a group's directory, has the sources of relative bind mounts.
	FilesDir = "files"
)

// The labels of a group's containers.
const (
	GroupLabel     = "io.corebox.group"
	CompletesLabel = GroupLabel + ".completes"
	SecretsLabel   = GroupLabel + ".secrets"
	LockLabel      = "io.corebox.lock"
)

// An Assignment lists the services of a group that a node runs.
type Assignment struct {
	Document string     `json:"document"`
	Services []Assigned `json:"services"`
	// Partial says that it is only a step towards the document, after which the application need not work.
	Partial bool `json:"partial,omitempty"`
}

// Assigned is a service of an Assignment.
type Assigned struct {
	Name         string `json:"name"`
	DefinitionID string `json:"part"`
	Balanced     bool   `json:"balanced,omitempty"`
	// Changed says that the trial which wrote the assignment depends on this service.
	Changed bool `json:"changed,omitempty"`
	// Ran is the document for which a service that runs once has had its turn.
	Ran string `json:"ran,omitempty"`
	// Consent and Limits count only in the trial which wrote the assignment.
	Consent Consent `json:"consent,omitzero"`
	Limits  Limits  `json:"limits,omitzero"`
}

// AssignmentPath returns the file of a group's Assignment.
func AssignmentPath(group string) string { return AssignmentsDir + "/" + group + ".json" }

// GroupOf undoes AssignmentPath.
func GroupOf(file string) (group string, isAssignment bool) {
	group, isJSON := strings.CutSuffix(path.Base(file), ".json")
	return group, isJSON && path.Dir(file) == AssignmentsDir
}
