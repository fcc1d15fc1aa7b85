package layout

// The keys of groups and their rollouts.
const (
	Specs         = Groups + "specs/"       // + NAME: rollout.Group
	GroupRollouts = Rollouts + "groups/"    // + NAME: rollout.Rollout
	Baselines     = Rollouts + "baselines/" // + NAME: the problems that the nodes had before its rollout
	Pauses        = Rollouts + "pauses/"    // + NAME: rollout.Pause, which an operator writes
	Coordinator   = Rollouts + "coordinator"
)

// NodePermits + NODE is a permit.Record. Everybody reads it; the coordinator writes it.
const NodePermits = Root + "permits/"
