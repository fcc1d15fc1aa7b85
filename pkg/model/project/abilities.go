package project

// The abilities in a node's status. Each includes the abilities before it.
const (
	// Judging nodes report typed findings, restart services through their planner, and know that a move or a restore brings data.
	Judging = 5
	// Routing nodes know the routes by path.
	Routing = 7
	// Confining nodes obey the label of package egress.
	Confining = 8
	// Emptying nodes know transfer.Mount.StartsEmpty, which came with the same release.
	Emptying = Confining
	// Batching replicas obey a rollout's strategy and its pause, which came with the same release too.
	Batching = Confining
	// Recording nodes keep the records of package datarecord, and such replicas accept them. That is the same release again.
	Recording = Confining
	// Transacting nodes carry out a Transaction. That is the same release again.
	Transacting = Confining
)
