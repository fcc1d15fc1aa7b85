package gate

// revealScripts reads a baseline of 0.9.0, which has the result of a check that is a script under another name.
func (b Baseline) revealScripts() {
	for _, name := range b.worked("script ") {
		b.Works[checkPrefix+name] = true
	}
}
