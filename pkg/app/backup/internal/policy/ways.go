package policy

// A Way is a method to get a server's data from a snapshot.
type Way int

const (
	ByFiles Way = iota
	// ByFilesIfAccountsFit is ByFiles, unless the service's variables name other accounts than the files have.
	ByFilesIfAccountsFit
	ByDump
	BySalvage // loads all that it can of the dump
)

func (w Way) LoadsDump() bool { return w == ByDump || w == BySalvage }

func (w Way) String() string {
	if w.LoadsDump() {
		return "its dump"
	}
	return "its files"
}

// ServerCopies are the copies of a server's data that a snapshot has, and how they fit the service.
type ServerCopies struct {
	HasFiles              bool // and the service still has their mount
	HasDump               bool
	IsForeign             bool // they are another application's
	IsOfOtherArchitecture bool
	IsOfOtherImage        bool
	AcceptsGaps           bool // the operator wants a dump restored even if it is incomplete
}

// Ways returns the ways to try, in their order, and why the dump comes first if it does.
func (c ServerCopies) Ways() (ways []Way, why string) {
	load := ByDump
	if c.AcceptsGaps {
		load = BySalvage
	}
	switch {
	case !c.HasFiles:
		return []Way{load}, ""
	case !c.HasDump:
		return []Way{ByFiles}, ""
	case c.IsForeign:
		why = "it is a copy for another application"
	case c.IsOfOtherArchitecture:
		why = "the files are of another architecture"
	case c.IsOfOtherImage:
		why = "another image has written the files"
	default:
		return []Way{ByFilesIfAccountsFit, ByDump, ByFiles, load}, ""
	}
	return []Way{ByDump, ByFiles, load}, why
}
