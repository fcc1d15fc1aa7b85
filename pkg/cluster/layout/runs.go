package layout

// Runs + GROUP.SERVICE/NODE/last says how a scheduled job or backup has last run. Everybody reads it; a node writes its own.
const Runs = Rollouts + "runs/"
