package project

// The abilities in a node's status that follow Stopping. Each includes the abilities before it.
const (
	// Concurrent nodes take turns of several projects at once. They also know an Archive, and private ports
	// that have another number on the node.
	Concurrent = 3
	// Guarding nodes never put an older image on data in a revert, and let a migration end before they revert.
	Guarding = 4
	// Judging nodes report typed findings, restart services through their planner, and know that a move or a restore brings data.
	Judging = 5
	// Saving nodes take the cluster's backups, and as replicas give out its setting.
	Saving = 6
	// Routing nodes know the routes by path.
	Routing = 7
	// Pacing nodes know Backup.PrefersHourly, which came with the same release.
	Pacing = Routing
	// SavingCluster nodes save the cluster if they are replicas, which came with the same release too.
	SavingCluster = Routing
	// Confining nodes obey the label of package egress.
	Confining = 8
	// Emptying nodes know transfer.Mount.StartsEmpty, which came with the same release.
	Emptying = Confining
)
