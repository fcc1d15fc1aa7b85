// Package keys names what the store has of groups, with the type of each value.
// It runs on the workstation, on the replicas and on each node: every package that uses the keys of groups calls it.
package keys

import (
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The keys of the control plane.
const (
	Specs         keyspace.Map[rollout.Group]          = layout.Specs
	Rollouts      keyspace.Map[rollout.Rollout]        = layout.GroupRollouts
	Baselines     keyspace.Map[Baseline]               = layout.Baselines
	Pauses        keyspace.Map[rollout.Pause]          = layout.Pauses
	Progress      keyspace.Map[rollout.Progress]       = layout.Progress
	Bars          keyspace.Map[project.Bars]           = layout.Bars
	Permits       keyspace.Map[permit.Record]          = layout.NodePermits
	Coordinator   keyspace.Key[string]                 = layout.Coordinator
	FollowState   keyspace.Key[gitsource.State]        = layout.FollowState
	SecretIndex   keyspace.Map[secret.Index]           = layout.SecretIndex
	Secrets       keyspace.Map[secret.Secret]          = layout.SecretValues
	BackupsAccess keyspace.Key[*project.ClusterBackup] = layout.BackupsAccess
	Rehearsal     keyspace.Key[RehearsalMark]          = layout.Recovery
)

// A RehearsalMark is the part of a savedcluster.Recovery that keeps the controllers from acting.
type RehearsalMark struct {
	IsRehearsal bool `json:"rehearsal"`
}

// A Baseline has the problems that each node had when a group's rollout first saw it. It is stored, so that
// a coordinator which takes over does not excuse what the rollout has broken. It also outlasts a superseded revision.
type Baseline map[string][]string

// Documents has the texts of a group's configs by digest, and the other keys that its deployer may write.
func Documents(group string) keyspace.Map[[]byte] {
	return keyspace.Map[[]byte](layout.Groups + "documents/" + group + "/")
}

// Document has the text of a config.
func Document(group, digest string) keyspace.Key[[]byte] { return Documents(group).At(digest) }

// Terms has the terms of a group's latest revision. It lies among the documents, which a deployer may write.
func Terms(group string) keyspace.Key[project.Terms] {
	return keyspace.Key[project.Terms](Document(group, "terms"))
}

// Applied says that `nodectl apply` manages a group, and from which commit. It lies among the documents too.
// Only package catalog knows its fields, and a saved cluster has it as it is.
func Applied(group string) keyspace.Key[[]byte] { return Document(group, "applied") }

// Password has the bcrypt hash for a project.SiteLogin. It lies among the documents, which only nodes, deployers and operators read.
func Password(group, id string) keyspace.Key[string] {
	return keyspace.Key[string](Document(group, "password-"+id))
}

// Definitions has the packed definitions of a group's services, and its Compose files, by ID. It lies below layout.Secrets,
// so that no node can read it.
func Definitions(group string) keyspace.Map[[]byte] {
	return keyspace.Map[[]byte](layout.Secrets + "groups/" + group + "/")
}

// Definition has a service's definition, or a project's Compose files.
func Definition(group, id string) keyspace.Key[[]byte] { return Definitions(group).At(id) }
