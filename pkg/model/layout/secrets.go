package layout

// The keys of the secrets that operators give to nodes.
const (
	// SecretValues lies below Secrets so that no node can read it.
	SecretValues = Secrets + "values/" // + NAME
	// SecretIndex tells nodes when to ask a replica for a value. Everybody reads it, so it has
	// only a selector and a random version.
	SecretIndex = Root + "secret-index/" // + NAME
)
