package layout

// What a node keeps on disk about its cluster. Package local names the other files in StateDir.
const (
	StateDir  = "/var/lib/corebox/cluster"
	StateFile = StateDir + "/state.json" // a local.State
)
