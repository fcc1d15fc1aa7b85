package project

import "fmt"

// Indexes says what remains to be done about the text indexes of a service's Postgres, whose collation library may have changed.
type Indexes struct {
	// IsDue lasts from the start of the service until a check has found or made all indexes sound.
	IsDue bool `json:"isDue,omitempty"`
	// HasChanged says that the service has got another image or other data. It is for servers that record no version of the library.
	HasChanged bool `json:"hasChanged,omitempty"`
	// Broken are the indexes that the last check could not rebuild. It has rebuilt all others.
	Broken []Index `json:"broken,omitempty"`
	// Failure is why the last check did not come to its end.
	Failure string `json:"failure,omitempty"`
	// Note says what a check has done, until a deploy has printed it.
	Note string `json:"note,omitempty"`
}

// An Index is one that Postgres has failed to rebuild.
type Index struct {
	Database string `json:"database"`
	OID      uint32 `json:"oid"`
	Name     string `json:"name"`  // with its schema, and quoted for SQL
	State    string `json:"state"` // the SQLSTATE of the failure
}

// HasDuplicates reports whether the rows violate the index's unique or exclusion constraint.
func (i Index) HasDuplicates() bool { return i.State == "23505" || i.State == "23P01" }

// Problem completes the sentence "service NAME ...", and fix is what its owner has to do before the next check, if anything.
// Both are empty unless the check is due. Everybody may read them.
func (x Indexes) Problem() (problem, fix string) {
	if !x.IsDue {
		return "", ""
	}
	if len(x.Broken) == 0 {
		problem = "may have text indexes that miss rows, because they were not checked against the collation library of its image"
		if x.Failure != "" {
			problem += ": " + x.Failure
		}
		return problem, ""
	}
	first := x.Broken[0]
	problem = fmt.Sprintf("has another collation library than before, and its index %.130q in the database %q may miss rows", first.Name, first.Database)
	if len(x.Broken) > 1 {
		problem += fmt.Sprintf(", as may %d more", len(x.Broken)-1)
	}
	if first.HasDuplicates() {
		return problem + ": it cannot be rebuilt, because its table has duplicates", "delete or change the rows that REINDEX of that index names"
	}
	return problem + ": rebuilding it has failed with SQLSTATE " + first.State, "correct what REINDEX of that index reports"
}
