package savedcluster

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A Record says how a replica has last saved the cluster.
type Record struct {
	// Setting is the store's revision of the setting for backups that the last attempt has used.
	Setting  int64        `json:"setting"`
	Tried    time.Time    `json:"tried"`
	Failure  string       `json:"failure,omitempty"`
	Code     errcode.Code `json:"code,omitempty"`     // of Failure
	Failures int          `json:"failures,omitempty"` // in a row
	// LacksDirectory says that the destination is a directory which the node does not have.
	LacksDirectory bool `json:"lacksDirectory,omitempty"`

	// The rest is of the last snapshot that has passed its trial.

	Snapshot  string    `json:"snapshot,omitempty"`
	Time      time.Time `json:"time,omitzero"`
	Content   string    `json:"content,omitempty"` // a hash, which changes with what is saved
	Gaps      []string  `json:"gaps,omitempty"`    // what it lacks, and why
	Scheduled time.Time `json:"scheduled,omitzero"`
	Checked   time.Time `json:"checked,omitzero"` // when the repository last had its check and its retention
	// KeepsExpired says that the destination has refused that retention.
	KeepsExpired bool `json:"keepsExpired,omitempty"`
	// Images is of the images from registries.
	Images ImagesRecord `json:"images,omitzero"`

	// Cluster is the ID that the store had. Formerly has the IDs that it had before it was restored or recovered.
	Cluster  string     `json:"cluster,omitempty"`
	Formerly []Ancestor `json:"formerly,omitempty"`
}
