package layout

import (
	"strings"
)

// A Row describes a key or, if Key ends in a slash, all keys with that prefix.
type Row struct {
	Key string
	// Type names the Go type of the values, as package keyspace encodes it. It is empty for an area.
	Type             string
	Readers, Writers Access
	Event            Event
	Saving           Saving
}

// Access says who may read or write a row. Operators always may, and a replica's noded acts as one.
type Access int

// The values of Access.
const (
	Operators Access = iota
	Everybody        // nodes, applications, readers and deployers
	NodesAndDeployers
	AllNodes
	OwnNode      // the node whose name follows the prefix
	OwnNodeBelow // the node that the key names as in PREFIX/ANY/NODE/...
	APIServer    // the role Kubernetes
)

// An Event has the kind of a change's target, and the verbs that it gets unless the command has its own.
// Without a Kind, only a command's write has an event, and its target is the key.
type Event struct{ Kind, Put, Delete string }

// Saving says what the saved cluster has of a row. Unless it is NotSaved or Attached, a change of the row is due to be saved.
type Saving int

// The values of Saving.
const (
	NotSaved  Saving = iota
	Copied           // saved and restored as it is
	Converted        // saved and restored without what only held for the lost cluster
	Attached         // saved and restored, along with the next change of another row
	Consulted        // saved so that a recovery can plan with it, and not written back
)

// Table has a row for each key and prefix below Reserved.
func Table() []Row {
	none, stray := Event{}, Event{Put: "set", Delete: "set"}
	return []Row{
		// These have an event. A transaction is about the FIRST of these rows that it writes.
		{Nodes, "registry.Node", Everybody, Operators, Event{"node", "update", "remove"}, Consulted},
		{DeclaredLabels, "registry.Declaration", Everybody, Operators, Event{"node", "label", "label"}, Copied},
		{Specs, "rollout.Group", NodesAndDeployers, Operators, Event{"group", "set", "delete"}, Attached},
		{Pauses, "rollout.Pause", Everybody, Operators, Event{"group", "pause", "resume"}, Converted},
		{Drains, "registry.DrainOrder", Everybody, OwnNode, Event{"node", "drain", "undrain"}, NotSaved},
		{SecretValues, "secret.Secret", Operators, Operators, Event{"secret", "set", "delete"}, Converted},
		{CAKeys, "string", Operators, Operators, Event{"ca", "rotate", "delete"}, NotSaved},
		{Credentials, "authority.Credential", Everybody, Operators, Event{"credentials", "issue", "revoke"}, NotSaved},
		{Tokens, "authority.Ticket", Operators, Operators, Event{"token", "issue", "revoke"}, NotSaved},
		{RevokedKeys, "revocation.Record", Everybody, Operators, Event{"ssh-key", "revoke", "unrevoke"}, Copied},
		{VolumeKeys, "escrow.VolumeKey", Operators, Operators, Event{"volume-key", "set", "delete"}, Copied},
		{Backups, "project.ClusterBackup", NodesAndDeployers, Operators, Event{"backups", "set", "delete"}, Converted},
		{NotificationSettings, "notifyconf.Settings", Operators, Operators, Event{"notifications", "set", "delete"}, Converted},
		{KubernetesSpec, "plan.Spec", Everybody, Operators, Event{"kubernetes", "update", "delete"}, Consulted},
		{FollowSettings, "gitsource.Settings", Everybody, Operators, Event{"repository", "follow", "follow"}, Converted},
		{Replaced, "time.Time", Everybody, Operators, Event{"cluster", "replace", "resume"}, NotSaved},
		{Settings, "registry.Settings", Everybody, Operators, Event{"settings", "update", "delete"}, Converted},
		{Trust, "registry.Trust", Everybody, Operators, Event{"ca", "update", "delete"}, Consulted},

		// These only follow from a change, or prepare one.
		{FormatKey, "string", Everybody, Operators, none, NotSaved},
		{Live, "registry.Status", Everybody, OwnNode, none, NotSaved},
		{LastSeen, "time.Time", Everybody, Operators, none, NotSaved},
		{LastVersions, "registry.LastVersion", Everybody, Operators, none, NotSaved},
		{Reboots, "string", Everybody, OwnNode, none, NotSaved},
		{Claims, "string", Everybody, Operators, none, NotSaved},
		{Exposed, "authority.fingerprint", Everybody, Operators, none, NotSaved},
		{Expected, "string", Everybody, Operators, none, NotSaved},
		{PortsClosed, "string", Everybody, Operators, none, NotSaved},
		{Replacements, "succession.CommandJournal", Everybody, Operators, none, NotSaved},
		{LostNodes, "succession.CommandJournal", NodesAndDeployers, Operators, none, NotSaved},
		{Services, "service.Instance", Everybody, OwnNodeBelow, none, NotSaved},
		{Locks, "lockqueue.Candidacy", Everybody, OwnNodeBelow, none, NotSaved},
		{Events, "events.Event", Everybody, Operators, none, Attached},
		{EventInbox, "events.Event", Everybody, OwnNodeBelow, none, NotSaved},
		{SecretIndex, "secret.Index", Everybody, Operators, none, NotSaved},
		{SecretTurns, "string", Everybody, AllNodes, none, NotSaved},
		{Escrow, "escrow.record", Operators, Operators, none, NotSaved},
		{Documents, "[]byte", NodesAndDeployers, Operators, none, Attached},
		{Definitions, "[]byte", Operators, Operators, none, Attached},
		{GroupRollouts, "rollout.Rollout", Everybody, Operators, none, Converted},
		{Baselines, "keys.Baseline", Everybody, Operators, none, NotSaved},
		{Moves, "transfer.Claim", Everybody, Operators, none, NotSaved},
		{Owed, "datarecord.Group", Everybody, Operators, none, Consulted},
		{TagChecks, "map[string]catalog.TagCheck", Everybody, Operators, none, NotSaved},
		{ImageWarnings, "map[string]string", Everybody, Operators, none, NotSaved},
		{Runs, "runs.Record", Everybody, OwnNodeBelow, none, NotSaved},
		{Progress, "rollout.Progress", Everybody, OwnNode, none, NotSaved},
		{Bars, "project.Bars", Everybody, Operators, none, NotSaved},
		{Places, "datarecord.Groups", Everybody, OwnNode, none, Consulted},
		{NodePermits, "permit.Record", Everybody, Operators, none, NotSaved},
		{Coordinator, "string", Everybody, Operators, none, NotSaved},
		{FollowState, "gitsource.State", Everybody, Operators, none, Converted},
		{FollowLeader, "string", Everybody, Operators, none, NotSaved},
		{FollowDetails, "gitsource.Details", Operators, Operators, none, NotSaved},
		{FollowGroups, "gitsource.Dossiers", Operators, Operators, none, NotSaved},
		{UpgradeOrders, "upgrades.Orders", Everybody, Operators, none, Converted},
		{UpgradeCourses, "upgrades.Course", Everybody, Operators, none, NotSaved},
		{UpgradeRecords, "upgrades.Record", Everybody, Operators, none, NotSaved},
		{UpgradeDriver, "string", Everybody, Operators, none, NotSaved},
		{RebootPermits, "layout.Permits", Everybody, Operators, none, NotSaved},
		{RebootLock, "lock.Semaphore", Everybody, AllNodes, none, NotSaved},
		{BackupsAccess, "project.ClusterBackup", Operators, Operators, none, NotSaved},
		{SavedRecords, "savedcluster.Record", Operators, Operators, none, NotSaved},
		{Recovery, "savedcluster.Recovery", Everybody, Operators, none, Consulted},
		{NotifiedProblems, "notify.record", Operators, Operators, none, NotSaved},
		{NotifiedUpdates, "notify.announced", Operators, Operators, none, NotSaved},
		{NotificationTests, "notify.test", Operators, Operators, none, NotSaved},
		{NoAlerts, "bool", Everybody, Operators, none, NotSaved},
		{KubernetesKeys, "[]byte", APIServer, APIServer, none, NotSaved},
		{KubernetesProgress, "plan.Progress", Everybody, Operators, none, NotSaved},
		{KubernetesLock, "string", Everybody, Operators, none, NotSaved},
		{KubernetesReports, "plan.Report", Everybody, OwnNode, none, NotSaved},
		{KubernetesAgents, "string", Everybody, OwnNode, none, NotSaved},

		// The areas decide on the keys that have no row, as those of a later release.
		{Reserved, "", Everybody, Operators, none, NotSaved},
		{Updates, "", Everybody, AllNodes, none, NotSaved},
		{Root, "", Everybody, Operators, stray, NotSaved},
		{Groups, "", NodesAndDeployers, Operators, stray, NotSaved},
		{Rollouts, "", Everybody, Operators, stray, NotSaved},
		{Follow, "", Everybody, Operators, stray, NotSaved},
		{Upgrades, "", Everybody, Operators, none, NotSaved},
		{KubernetesSetup, "", Everybody, Operators, none, NotSaved},
		{Secrets, "", Operators, Operators, stray, NotSaved},
		{Notifications, "", Operators, Operators, none, NotSaved},
	}
}

// IsPrefix reports whether the row stands for many keys.
func (r Row) IsPrefix() bool { return strings.HasSuffix(r.Key, "/") }

// RowOf returns the narrowest row that has a key, or the zero value for a key outside Reserved.
func RowOf(key string) (best Row) {
	for _, r := range Table() {
		hasKey := r.Key == key || r.IsPrefix() && strings.HasPrefix(key, r.Key)
		if hasKey && len(r.Key) > len(best.Key) {
			best = r
		}
	}
	return best
}
