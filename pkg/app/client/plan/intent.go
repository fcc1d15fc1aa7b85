// Package plan says what an intent would do to an application: its steps, its risks, and what has to work afterwards.
// It also decides on refusals (refusals*.go), on the class of each finding (classes.go), on consent (consent.go), and on what
// follows a failure (recovery.go).
// It has no I/O and no clock. Package facts reads its input, and package run carries out its steps. It runs on the
// workstation for packages apps and group, and on a replica for package autoupdate.
//
// Risks come from comparing the application as it is with the state that is wanted, whichever verb has asked for that.
// Only consent.go knows the commands, and says which risks each of them asks for. See docs/adr/0167-one-way-for-every-verb.md.
package plan

import (
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Verb names an intent. It is also stored, as the cause of a revision.
type Verb string

// The verbs.
const (
	Deploy     Verb = "deploy"
	Apply      Verb = "apply" // deploys one of the configs of a directory
	Rollback   Verb = "rollback"
	Restore    Verb = "restore"
	Undo       Verb = "undo" // of the last restore
	Move       Verb = "move"
	Resettle   Verb = "resettle" // ties the services of a lost node to another, and takes no data along
	Rename     Verb = "rename"
	Relabel    Verb = "label" // changes no revision, but the nodes that each selects
	Stop       Verb = "stop"
	Start      Verb = "start"
	Restart    Verb = "restart"
	Scale      Verb = "scale"
	Remove     Verb = "rm"
	BackUp     Verb = "backup"
	RunJob     Verb = "run-job"
	SetProxy   Verb = "https"
	AutoUpdate Verb = "auto-update"
	MovedIn    Verb = "adopt" // only a cause: a deploy that has moved the application in, and was no rehearsal
	// Rotate and RemoveNode concern the whole cluster, and have a plan for each application that they touch.
	Rotate     Verb = "rotate"
	RemoveNode Verb = "remove-node"
)

// An Intent is what a command asks for. Each verb reads only the fields that it has options for.
type Intent struct {
	Verb        Verb
	Application string
	Services    []string // empty for all that the verb applies to
	// Words name the program that was typed. It has its habits of asking, and advice is written for it.
	Words advice.Words

	Source     Source          // without files, the definitions in effect stay
	Rollout    project.Options // replace the options of the project, or of the last revision
	Revision   int             // that a rollback goes to, or whose restore is undone; 0 for the default
	Node       string          // that the application runs on, moves to, or loses
	NewName    string
	Replicas   map[string]int
	Secret     string
	KeepsValue bool   // of the Secret, whose other settings may change
	Database   string // the service whose data a deploy converts for its next major version
	Restore    RestoreOptions
	Proxy      ProxyOptions
	MoveIn     MoveInOptions
	// Saved is the source of a restore in the place of files: a group of a lost cluster, which may have no data.
	Saved *GroupRecovery
	// Timeout limits the restart of a service on one node, and the wait for the verdict.
	Timeout time.Duration

	// Overrides each consent to one risk for the data of a service. Without them the nodes refuse that risk.
	Overrides      project.Consents
	NoBackup       bool // none is taken before an upgrade
	ChangesEnvFile bool // the project may name another x-corebox.env-file than at the last deploy
	AcceptsSize    bool // a backup is of data that has shrunk on purpose
	Repairs        bool // a backup first repairs its repository

	DryRun  bool // the plan is only shown
	Yes     bool // nothing is asked
	IsBrief bool // an upgrade prints no details; see Plan.IsBrief
	NoWait  bool // the command returns when the rollout has begun
	// FollowsOthers says that other groups change first or in the same turn, so a node's refusal of the config alone means nothing.
	FollowsOthers bool
}

// A Source is a config as the user has it.
type Source struct {
	// Files are one config or directory, or a Compose file and its override files. "-" is standard input.
	Files []string
	Dir   string // where relative paths begin; empty for the directory of the first file

	EnvFiles, Profiles []string  // for Compose
	Log                io.Writer // for warnings, and the output of builds
	Builder            string    // the node whose engine DOCKER_HOST leads to, if that is known

	// Pull resolves every tag anew. SparesData resolves none that a service with data has.
	Pull, SparesData bool
	KeepsGone        bool // see project.LoadRequest

	Old map[string]project.OldService // see project.LoadRequest
	// Checkout is the top of the followed repository that has the Files, or "".
	Checkout string
}

// RestoreOptions choose the snapshots of a restore, and the definitions that run on their data.
type RestoreOptions struct {
	Snapshot string // of one of the services; empty for the latest
	DataOnly bool   // no definition goes back
	From     string // another application, whose snapshots are taken without their definitions
	// OnlyIfGone takes the Source only if the cluster does not have the application, as after its loss.
	OnlyIfGone     bool
	TrustsSnapshot bool          // its definitions run even if the cluster does not know them
	AcceptsGaps    bool          // a dump is restored even if it is empty or incomplete
	LoadTimeout    time.Duration // for each dump; 0 goes by its size
	Timeout        time.Duration // for the services to work on the data; 0 stands for TimeForRestore
}

// MoveInOptions name a Compose project on a host that is no node, whose data and images a deploy takes.
type MoveInOptions struct {
	Host    string // for people; empty for any other deploy
	Project string // empty for the default
	Login   oldsite.Login
	// Rehearses says that the project starts again there.
	Rehearses bool
}

// ProxyOptions are the settings of the proxy for HTTPS. An empty one stays as it is.
type ProxyOptions struct {
	Image, Directory string
	Roots            string // in PEM, for the connection to the ACME server
	Node             string
	Selector         *rollout.Selector
}
