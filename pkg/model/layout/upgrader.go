package layout

// Upgrader stands beside Reader in the certificate of a workstation's timer. It sends releases to the nodes.
const Upgrader Role = "upgrader"
