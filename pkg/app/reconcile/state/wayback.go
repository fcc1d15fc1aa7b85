package state

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A WayBack says what the rollback of a savepoint has done besides bringing the earlier files back.
// Only a directory or a file of the node can have other writers. A volume and the project's files have none.
type WayBack struct {
	// Leftovers are the directories with the files that were replaced or removed.
	Leftovers []string `json:"leftovers,omitempty"`
	// HasDeleted says that the disk was short of space, so that some of the failed version's files are in no leftover.
	HasDeleted bool `json:"hasDeleted,omitempty"`

	// Kept are the files that only others have written or deleted. They have stayed as those left them.
	Kept Files `json:"kept,omitzero"`
	// Mixed are the files that both the application and others have written. They have gone back, and what was there is in a leftover.
	Mixed Files `json:"mixed,omitzero"`
	// Unknown are the changed files whose writer the node cannot tell, as after a power cut. They have gone back like Mixed.
	Unknown Files `json:"unknown,omitzero"`
}

// Files counts some files, and has the paths of the first few.
type Files struct {
	Count int      `json:"count"`
	Paths []string `json:"paths"`
}

// FilesOf takes paths in any order.
func FilesOf(paths []string) Files {
	const named = 10
	sorted := slices.Compact(slices.Sorted(slices.Values(paths)))
	return Files{Count: len(sorted), Paths: sorted[:min(len(sorted), named)]}
}

// String returns a list such as `"/srv/a", "/srv/b" and 3 more`.
func (f Files) String() string {
	quoted := lists.Map(f.Paths, strconv.Quote)
	list := strings.Join(quoted, ", ")
	if more := f.Count - len(f.Paths); more > 0 {
		return fmt.Sprintf("%s and %d more", list, more)
	}
	return list
}
