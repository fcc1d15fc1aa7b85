package layout

// Escrow + NODE has the key of a node's encrypted STATE. It lies below Secrets so that replicas of
// release 0.2.0 hide it too.
const Escrow = Secrets + "escrow/"
