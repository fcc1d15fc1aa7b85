package layout

// Runs + GROUP.SERVICE/NODE/last says how a scheduled job or backup has last run. Everybody reads it; a node writes its own.
const Runs = Rollouts + "runs/"

// ImageWarnings + GROUP has auto-update's warnings by topic. In a node's status they would end with a reboot, or a change of the coordinator.
const ImageWarnings = Rollouts + "image-warnings/"

// The cluster's setting for the backups of applications, as a project.ClusterBackup.
const (
	// Backups lacks the credentials, so that nodes and deployers can read it.
	Backups       = Groups + "backups"
	BackupsAccess = Secrets + "backups"
)

// Bars + NODE holds a project.Bars. The coordinator writes it.
const Bars = Rollouts + "bars/"

// The records of the places of data. Everybody reads them.
const (
	// Places + NODE is the datarecord.Groups of a node, which writes its own. It outlasts the node while an application names that.
	Places = Rollouts + "places/"
	// Owed + GROUP is a datarecord.Group with the data that was lost. A recovery writes it, and the coordinator deletes what is paid.
	Owed = Rollouts + "owed/"
)
