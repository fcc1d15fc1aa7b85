package layout

// Escrow + NODE has the key of a node's encrypted STATE. It lies below Secrets so that no node can read it.
const Escrow = Secrets + "escrow/"
