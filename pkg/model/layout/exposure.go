package layout

// Exposed + NODE names the CA whose key is on the disk of a former replica. Everybody reads it; only operators write it.
const Exposed = Root + "exposed/"
