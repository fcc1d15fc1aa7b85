package project

import (
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A LoadRequest asks for the project of some Compose files.
type LoadRequest struct {
	Group       string
	Files       []string // empty for the default names in Dir
	Dir         string   // the project directory; empty for the directory of the first file
	EnvFiles    []string
	Profiles    []string
	Pinned      map[string]Image // by name, the images of the revision in effect
	KeepsImages bool             // no tag of Pinned is resolved again
	Auth        []byte           // a Docker config.json
	AuthKnown   bool             // Auth is the content of the secret RegistryAuth, as far as it can be read

	Kept     map[string]Image // by name, the images that stay although their tags may have moved
	Context  string           // the name of the cluster's, if it has one
	Builder  string           // the node that the engine is on, if images may stay there
	Identify bool             // only the Identity is wanted
	// IsOffline says that the project is only checked, for any context, so its images are neither resolved nor built.
	IsOffline bool
	// Earlier has the image that each service has had so far, by service.
	Earlier map[string]Image
	// Builds is Inputs.Builds of the revision that has those images.
	Builds map[string]string
	// KeepsGone lets a tag of Pinned stand for its image although the registry refuses it, because the backups may have that.
	KeepsGone bool
	// BuildsNothing keeps the images that were built, even if their source is there.
	BuildsNothing bool
	// Pull says that the owner asks for the registries' images, also in place of images that have moved in or were built.
	Pull bool
	// Old has the services that move in from another host. They keep their images.
	Old map[string]OldService
	// LookUpWithin asks only for Lookups of the tags of Pinned.
	LookUpWithin time.Duration
	// OnlyDigests says that the Lookups need not have the volumes of their images, which cost a pull to read.
	OnlyDigests bool
	// Secrets are the names of the cluster's secrets, so that a missing one is found before a build. Nil says nothing.
	Secrets []string
	// Architectures decide whether another index of a tag in Pinned is another image.
	Architectures Architectures
	Cache         string // a directory for what registries have given, or ""
	// Checkout is set if the Files are in a directory of configs.
	Checkout *Checkout `json:",omitempty"`
}

// An OldService is a service that Docker runs on another host.
type OldService struct {
	Host           string
	Image, ImageID string   // as its container has them
	Digests        []string // REPOSITORY@DIGEST of that image
	Env, Volumes   []string // of that image
	LacksImage     bool     // the host no longer has that image
	// Save is a command for oldsite.Start that prints the image, as `docker save` does.
	Save []string
	// Paths has what its container mounts, by target.
	Paths map[string]string
	// Written has those targets whose files some service of the project can write to.
	Written []string
}

// An Identity is what appctl needs of a project before it connects to a cluster.
type Identity struct {
	Name, Context string
	Files         []string
	IsNamed       bool // the Name is the project's own, and not that of its directory
}

// Loaded is the response to a LoadRequest.
type Loaded struct {
	Failure string
	// File and Line say where the Failure is, if that is known.
	File string `json:",omitempty"`
	Line int    `json:",omitempty"`
	// NeedsAuth is the name of a secret. Repeat the request with its value.
	NeedsAuth  string
	Identity   Identity
	Lookups    map[string]Lookup // by tag
	Options    Options
	Source     []byte
	Inputs     Inputs
	Placements []Placement // in the order of their dependencies
	Services   []Service   // in the same order
	Offsets    map[string]int64
	Builder    string            // as in the request; its engine has the blobs without an offset
	Postgres   map[string]string // see Outline
	// Unknown has a sentence for each thing that only the cluster can know. See Checkout.IsBlind.
	Unknown []string `json:",omitempty"`
}

// Err returns the failure, or nil.
func (l Loaded) Err() error {
	switch {
	case l.Failure == "":
		return nil
	case l.File == "":
		return errors.New(l.Failure)
	}
	return &PositionError{File: l.File, Line: l.Line, Err: errors.New(l.Failure)}
}

// A PositionError knows the line of a Compose file that it is about. Its text is that of Err.
type PositionError struct {
	File string
	Line int
	Err  error
}

func (e *PositionError) Error() string { return e.Err.Error() }

func (e *PositionError) Unwrap() error { return e.Err }

// A Verb is what the helper does with projects on a node.
type Verb string

// The verbs. Each makes the containers equal to the assignments, except Check.
const (
	Try      Verb = "try"      // also runs the services that complete, and fails if a changed service does
	Restore  Verb = "restore"  // goes on after failures
	Check    Verb = "check"    // judges the changed services
	Recreate Verb = "recreate" // brings back what is missing, and leaves what has ended or was stopped
	Repair   Verb = "repair"   // also starts what has ended or was stopped, and waits until all services run
)

// SessionVerb has the helper carry out Orders for the groups that are its operands. It reads them as JSON from descriptor 3,
// prints a Verdict for each, and exits at their end.
const SessionVerb = "session"

// An Order is a Verb with the time that it may take.
type Order struct {
	Verb  Verb
	Limit time.Duration
}

// A Verdict is the outcome of a Verb. It has no hidden value.
type Verdict struct {
	Problem string
	Cause   errcode.Cause `json:",omitzero"` // of Problem
	Final   bool          // waiting is of no use
	Starts  string        // changes whenever a container has started anew
	// Notes say what a revert has not undone, and the ways on. The notes of a Repair also tell of the crashes during the last
	// trial, with the containers' output, so only who may deploy the group may see them.
	Notes []string `json:",omitempty"`
	// Outcome says after a Restore what has become of the data of a failed Transaction.
	Outcome string `json:",omitempty"`
	// Locks says after a Repair, for each lock of the node's services, whether the lock's services work here.
	Locks map[string]bool `json:",omitempty"`
}

// Err returns the problem, or nil.
func (v Verdict) Err() error { return v.Cause.Received(v.Problem) }
