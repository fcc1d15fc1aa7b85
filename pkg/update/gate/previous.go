package gate

// previousFlags are for the gate of 0.9.0, which judges a rollback to it. Without them it would expect less of the node.
type previousFlags struct {
	Reached   bool `json:"reached,omitempty"`
	CardsOnly bool `json:"cardsOnly,omitempty"`
}

func allFlags() previousFlags { return previousFlags{Reached: true, CardsOnly: true} }

// revealScripts reads a baseline of 0.9.0, which has the result of a check that is a script under another name.
func (b Baseline) revealScripts() {
	for _, name := range b.worked("script ") {
		b.Works[checkPrefix+name] = true
	}
}
