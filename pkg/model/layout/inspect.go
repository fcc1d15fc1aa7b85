package layout

// InspectPort is the TCP port on which every node shows its logs and containers to operators.
const InspectPort = 2382
