package remote

import (
	"time"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// Verb is the verb of the helper process that takes a Request on its standard input, and prints a Reply. It keeps go-git, and the
// memory for a pack, out of noded.
const Verb = "git"

// A Request is about the newest commit of a branch.
type Request struct {
	Repository Repository
	Head       string
	// Dir asks for the commit's files in that directory, which must be empty.
	Dir string
	// Since is a commit's ID. Together with Dir, it asks for Reply.Changes too.
	Since string
	// Earlier asks instead how that commit relates to Head.
	Earlier string
}

// A Reply answers a Request. Every role may read it.
type Reply struct {
	Failure string
	// IsInvalid says that the Failure is the commit's fault. File is where, if that is known.
	IsInvalid bool
	File      string
	// RetryAfter is how long the server wants no further request, after a Failure.
	RetryAfter time.Duration

	Commit  gitsource.Commit
	Parents []string
	// Changes has the commits that lead to the head but not to Request.Since, newest first, and at most MaxChanges. If the server does
	// not know Since, it has only the head. It is shorter, or empty, if the history is too large or cannot be fetched; that is no Failure.
	Changes []Change
	// IsAncestor says that Request.Earlier leads to the head, and IsDescendant that the head leads to it.
	IsAncestor, IsDescendant bool
}

// MaxChanges bounds Reply.Changes.
const MaxChanges = 100

// A Change is what one commit has done.
type Change struct {
	Commit gitsource.Commit
	// Paths has the files that it has added, changed or removed, from the top of the repository. A merge has only the files that
	// differ from all its parents.
	Paths []string
}
