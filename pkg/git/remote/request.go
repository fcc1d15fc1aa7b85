package remote

import "github.com/corebox-os/corebox/pkg/model/gitsource"

// Verb is the verb of the helper process that takes a Request on its standard input, and prints a Reply. It keeps go-git, and the
// memory for a pack, out of noded.
const Verb = "git"

// A Request is about the newest commit of a branch.
type Request struct {
	Repository Repository
	Head       string
	// Dir asks for the commit's files in that directory, which must be empty.
	Dir string
	// Earlier asks instead how that commit relates to Head.
	Earlier string
}

// A Reply answers a Request. Every role may read it.
type Reply struct {
	Failure string
	// IsInvalid says that the Failure is the commit's fault. File is where, if that is known.
	IsInvalid bool
	File      string

	Commit  gitsource.Commit
	Parents []string
	// IsAncestor says that Request.Earlier leads to the head, and IsDescendant that the head leads to it.
	IsAncestor, IsDescendant bool
}
