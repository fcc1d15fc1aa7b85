package gitsource

// A Result is what the repository wants of one group, and how far that has got. Every role may read it, so it quotes no config.
type Result struct {
	// Commit is the first commit that has wanted the group's present content.
	Commit  Commit  `json:"commit"`
	Outcome Outcome `json:"outcome"`
	// Reason says why the group is not applied.
	Reason string `json:"reason,omitempty"`
	// File is the group's config, or the file that has its fault. It begins at the top of the repository.
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
}
