// Package transfer is the protocol with which nodectl has a node move, back up or restore the data of
// a group's services. As in `box migrate`, the command connects to both nodes and relays between them,
// so no node needs access to another. Package app/backup/session serves it. See docs/adr/0116-moving-data.md.
// The client runs on the workstation, for the packages facts and run. The server runs in a node's helper process.
//
// A connection carries one request at a time. An error ends it, and the node undoes what is unfinished.
package transfer

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Protocol is the value of the header Upgrade.
const Protocol = "corebox-transfer/1"

// A Verb is what a node is asked to do.
type Verb string

// The verbs. Offer, Prepare, List, Describe and Fetch bring their Services, which the node need not run.
const (
	Offer Verb = "offer" // replies with the Mounts that have data
	Send  Verb = "send"  // streams a pass over them
	Hold  Verb = "hold"  // stops the services for a Move. The next pass is the last

	Prepare Verb = "prepare" // gets the images, and makes space beside the Mounts
	Receive Verb = "receive" // applies a pass there
	Install Verb = "install" // puts that in their place, and keeps what it replaces

	BackUp Verb = "back-up" // saves some Names that the node runs
	List   Verb = "list"    // replies with the Snapshots of a service
	Fetch  Verb = "fetch"   // stages a service's Snapshot, or its latest, for Install or Stage

	Probe    Verb = "probe"    // replies with Warnings about the repositories of some DefinitionIDs, and about restores of some Names that the node runs
	Examine  Verb = "examine"  // replies with the Failures of some Names that the node runs
	Describe Verb = "describe" // replies with the Definition in a Snapshot
	Recall   Verb = "recall"   // stages the data of a Service that the restore of a Revision has displaced, if some Names still have theirs
	Stage    Verb = "stage"    // leaves the staged data to the trial of a Document, for as long as the connection lasts
	Keep     Verb = "keep"     // says that the trial has succeeded everywhere, so that no revert can be meant for it
	RunJob   Verb = "run-job"  // runs a Service now, unless another node has its lock

	Open Verb = "open" // creates the repository of a service unless that exists, and writes to it
	// Convert stages the data of a stopped service for the next major version of its database, which the request's only service has.
	Convert Verb = "convert"
	// Rehearse fails if it can tell, while that service still runs, that Convert would.
	Rehearse Verb = "rehearse"
	// Program streams the node's program for a host that a project moves in from, and replies with its Architecture.
	Program Verb = "program"

	// Survey replies with the Replication of the database in a Service that the node runs.
	Survey Verb = "survey"

	Fold Verb = "fold" // applies some Journals to the files that the last pass of Receive has completed

	// The next three are for a replica, with the Services of package savedcluster. The group of their session does not matter.

	// SaveCluster saves a Cluster and proves its snapshot. It replies with all Snapshots that it knows of, with the new one
	// last, and with the Failures, by the name of the service.
	SaveCluster Verb = "save-cluster"
	// ListCluster replies with the Snapshots of the saved cluster. It writes nothing to the destination.
	ListCluster Verb = "list-cluster"
	// LoadBlobs puts the Blobs that the replica lacks into its blob store, from a Snapshot of the saved cluster. It writes
	// nothing to the destination. The store keeps them for two hours, unless a revision uses them.
	LoadBlobs Verb = "load-blobs"
	// LoadImages is LoadBlobs for the copies of images, from any snapshot. Its Blobs are their keys. It passes over an image that
	// no snapshot has.
	LoadImages Verb = "load-images"
)

// A Request is from the client.
type Request struct {
	// TakesCodes is set by Session. Without it, a node of version.Previous would send no code with a failure.
	TakesCodes bool `json:",omitempty"`

	Verb     Verb
	Services []project.Service `json:",omitempty"`
	Mounts   []Mount           `json:",omitempty"`
	Revision int               `json:",omitempty"` // that will follow an Install
	Move     string            `json:",omitempty"`
	Service  string            `json:",omitempty"`
	Snapshot string            `json:",omitempty"`

	Names         []string        `json:",omitempty"`
	DefinitionIDs []string        `json:"Parts,omitempty"` // of a revision that is stored
	LoadTimeout   time.Duration   `json:",omitempty"`      // for a dump; 0 goes by its size
	Backup        Backup          `json:",omitzero"`
	IsNamed       bool            `json:",omitempty"` // the operator has chosen the Snapshot
	AcceptsGaps   bool            `json:",omitempty"` // a dump is restored even if it is empty or incomplete
	MustAnswer    bool            `json:",omitempty"` // Examine also requests the page of each site from its containers
	From          string          `json:",omitempty"` // the other group whose repository a Fetch reads
	Document      string          `json:",omitempty"`
	Stable        string          `json:",omitempty"` // the document that a failure of Document is reverted to
	Journals      []SQLiteJournal `json:",omitempty"`
	// Listed saves a Fetch from listing the repository again. It has the Snapshot and the snapshots with a dump, as the
	// same node has replied to List.
	Listed []Snapshot `json:",omitempty"`

	Blobs   map[string][]string `json:",omitempty"` // digests, by group
	Cluster *ClusterSave        `json:",omitempty"`
}

// A ClusterSave is the request to save a cluster.
type ClusterSave struct {
	File      json.RawMessage // a saved.Cluster
	By        string          // see ByTag
	MayCreate bool            // the repository
	// NeedsUpkeep adds the check of the repository, the trial of all blobs, and retention.
	NeedsUpkeep bool
	IsSuspect   bool // the last attempt has failed, so all files are read again
	Repairs     bool // the repository, if it has lost files
}

// A Backup is one run for some services, on any number of nodes.
type Backup struct {
	Run, By     string // see RunTag and ByTag
	AcceptsSize bool   // data that has shrunk is as it should be
	Repairs     bool   `json:",omitempty"` // a repository that has lost files
	// DefersCut leaves it to a later node to cut lost data out of the snapshots in the cluster's destination. That node may still have it.
	DefersCut bool `json:",omitempty"`
	// Settings take the place of the settings that services have. Hidden has their values.
	Settings map[string]project.Backup `json:",omitempty"`
	Hidden   []string                  `json:",omitempty"`
	// Spares names the services that no inherited backup may stop. A service that needs a stop is Skipped.
	Spares []string `json:",omitempty"`
	// SkipsDumps leaves out the dump of each database whose files are enough.
	SkipsDumps bool `json:",omitempty"`
	// KeepsUp names the services whose settings asked for no stop when the backup was planned.
	KeepsUp []string `json:",omitempty"`
}

// CheckSettings fails if the settings that a node has for a service would stop it, unlike the settings of the plan.
func (b Backup) CheckSettings(service string, settings project.Backup) error {
	if settings.IsAtRest() && slices.Contains(b.KeepsUp, service) {
		return errors.New("the node has another revision than the plan, whose backup would stop the service; run the command again after the rollout")
	}
	return nil
}

// A Reply ends a request that has succeeded.
type Reply struct {
	Mounts    []Mount    `json:",omitempty"`
	Snapshots []Snapshot `json:",omitempty"`

	Definition *Definition       `json:",omitempty"`
	Failures   map[string]string `json:",omitempty"` // by service
	Code       errcode.Code      `json:",omitempty"` // of the one failure of SaveCluster
	Skipped    map[string]string `json:",omitempty"` // by service, why it would have to be stopped
	Warnings   []string          `json:",omitempty"`
	IsStandby  bool              `json:",omitempty"`

	Replication project.Replication `json:",omitzero"`

	Architecture string `json:",omitempty"` // as Go calls it
	// LacksDirectory says that SaveCluster has done nothing, because the node does not have the destination's directory.
	LacksDirectory bool `json:",omitempty"`
	// KeepsExpired says that the destination has refused to delete the expired snapshots of SaveCluster.
	KeepsExpired bool `json:",omitempty"`
}

// A Mount has data. Each node finds its own path for it.
type Mount struct {
	Service, Target string
	Name            string // for people
	Bytes           int64
	IsRemote        bool // it is on a network file system, and is not copied
	// Sum is the SHA-256 of a single file in hex, from a host that is no node.
	Sum string `json:",omitempty"`
	// IsCopied says that a path of such a host leads to something inside another Mount.
	IsCopied bool `json:",omitempty"`
	// IsOfProject says that a node has only the project's files there, so that a move does not make them the service's.
	IsOfProject bool `json:",omitempty"`
	// StartsEmpty says that nothing is sent for it, and an empty directory takes its place. It is for Prepare.
	StartsEmpty bool `json:",omitempty"`
}

// A frame is its kind, the length of its payload in four bytes, and the payload.
type frame struct {
	kind    kind
	payload []byte
}

type kind byte

const (
	request kind = iota + 1
	reply
	failure // its text
	note    // a line for the operator
	data
	alive
	failureCode // comes before failure
)

// maxFrame has room for all services of a project, each with the 4 MiB of files that travel in its definition, or with the
// hashes of more.
const maxFrame = project.MaxServices * (8 << 20)

// A wire may be written to by several goroutines.
type wire struct {
	in      *bufio.Reader
	out     io.Writer
	writing sync.Mutex
}

func newWire(in io.Reader, out io.Writer) *wire { return &wire{in: bufio.NewReader(in), out: out} }

func (w *wire) send(k kind, payload []byte) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	_, err := w.out.Write(binary.BigEndian.AppendUint32([]byte{byte(k)}, uint32(len(payload))))
	if err == nil && len(payload) > 0 {
		_, err = w.out.Write(payload)
	}
	return err
}

func (w *wire) receive() (frame, error) {
	var header [5]byte
	if _, err := io.ReadFull(w.in, header[:]); err != nil {
		return frame{}, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxFrame {
		return frame{}, fmt.Errorf("a message has more than %d MiB", maxFrame>>20)
	}
	f := frame{kind: kind(header[0])}
	for len(f.payload) < int(size) { // a header alone takes little memory
		have := len(f.payload)
		more := min(int(size)-have, max(have, 1<<20))
		f.payload = slices.Grow(f.payload, more)[:have+more]
		if _, err := io.ReadFull(w.in, f.payload[have:]); err != nil {
			return frame{}, err
		}
	}
	return f, nil
}

func encode[T Request | Reply](value T) []byte {
	text, _ := json.Marshal(value) // no field can fail
	return text
}
