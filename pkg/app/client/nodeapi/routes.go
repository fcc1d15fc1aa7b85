package nodeapi

import (
	"encoding/json"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// A Route is a row of the table. Q is its request, and R is each value of its response.
//
// A field of Q with the tag param is the wildcard of that name in the pattern, or else a parameter of the query.
// The field Body is sent as JSON, unless it is a []byte or an io.Reader.
type Route[Q, R any] struct {
	Pattern string // as for http.ServeMux
	Role    Role
	// Grace, unless it is zero, says that the node is told the timeout, and keeps it. The client waits that much longer,
	// because the node's own error says more.
	Grace time.Duration
	// Protocol, unless it is empty, is what the connection is upgraded to.
	Protocol string
	// Event is the verb of the event that the node records for each request. It must be among events.NodeVerbs.
	Event string
}

// A Role says who may use a route, besides operators. A deployer must have each group that the parameter group names.
type Role int

// The roles.
const (
	Operator         Role = iota // nobody else
	Upgrader                     // credentials with that role
	Deployer                     // on any node
	DeployerOnHost               // on the nodes that run the application
	DeployerOnTrial              // there, and on a node where the group's config has failed
	DeployerOfConfig             // on the nodes that have the group's config, where a deployer is root already
	DeployerWithExec             // if its credentials grant sessions
	User                         // see relay.Role
)

// The routes of layout.InspectPort. Package inspect has a handler for each.
var (
	Logs        = Route[LogQuery, LogEntry]{Pattern: "GET /v1/logs", Role: Operator}
	Containers  = Route[ContainerQuery, Container]{Pattern: "GET /v1/containers", Role: Operator}
	RestartName = Route[RestartOrder, Step]{Pattern: "POST /v1/restart", Role: Operator, Event: "restart", Grace: 15 * time.Second}
	PlanRestart = Route[RestartOrder, Step]{Pattern: "POST /v1/restart/plan", Role: Operator, Grace: 15 * time.Second}
	Reboot      = Route[RebootOrder, Step]{Pattern: "POST /v1/reboot", Role: Operator, Event: "reboot", Grace: 15 * time.Second}
	GetBaseline = Route[None, Baseline]{Pattern: "GET /v1/gate", Role: Operator}
	PassGate    = Route[Payload[Baseline], GateVerdict]{Pattern: "POST /v1/gate", Role: Operator}

	GetUpgrade     = Route[None, UpgradeFacts]{Pattern: "GET /v1/upgrade", Role: Upgrader}
	SendUpgrade    = Route[Payload[io.Reader], UpgradeFacts]{Pattern: "POST /v1/upgrade", Role: Upgrader, Event: "upgrade"} // an UpgradeOrder in one line, then the bundle
	ConfirmVersion = Route[None, None]{Pattern: "POST /v1/upgrade/confirm", Role: Upgrader}
	CommandUpdater = Route[UpdaterCommand, None]{Pattern: "POST /v1/upgrade/command", Role: Operator, Event: "upgrade"}
	// These two are for a replica. It refuses an upgrader every verb but upgrades.HandOver.
	KeepBundle   = Route[BundleUpload, None]{Pattern: "POST /v1/upgrade/bundles/{digest}", Role: Upgrader}
	OrderUpgrade = Route[Payload[upgrades.Request], upgrades.Orders]{Pattern: "POST /v1/upgrade/orders", Role: Upgrader}

	Drift       = Route[DriftQuery, plan.Drift]{Pattern: "GET /v1/drift", Role: Deployer, Grace: time.Second}
	Strays      = Route[DriftQuery, plan.Drift]{Pattern: "GET /v1/strays", Role: Deployer, Grace: time.Second}
	Logins      = Route[LoginQuery, plan.Logins]{Pattern: "GET /v1/logins", Role: Operator, Grace: time.Second}
	SecretUsers = Route[SecretQuery, plan.SecretUser]{Pattern: "GET /v1/secret-users", Role: Operator, Grace: time.Second}
	Preview     = Route[GroupWith[[]byte], plan.Preview]{Pattern: "POST /v1/groups/{group}/preview", Role: DeployerOfConfig, Grace: 15 * time.Second} // no config is a deletion
	Losses      = Route[Payload[map[string][]byte], plan.Losses]{Pattern: "POST /v1/losses", Role: Operator, Grace: 15 * time.Second}                 // the configs by group
	Reapply     = Route[Group, None]{Pattern: "POST /v1/groups/{group}/reapply", Role: DeployerOfConfig, Event: "repair", Grace: 15 * time.Second}

	AllVitals       = Route[None, project.GroupVitals]{Pattern: "GET /v1/vitals", Role: Operator, Grace: time.Second}
	AllData         = Route[None, project.Stored]{Pattern: "GET /v1/data", Role: Operator}
	AllDataInDetail = Route[None, project.Stored]{Pattern: "GET /v1/data/detailed", Role: Operator}
	Vitals          = Route[VitalsQuery, project.Vitals]{Pattern: "GET /v1/groups/{group}/vitals", Role: DeployerOnHost, Grace: time.Second}
	Data            = Route[Group, project.Stored]{Pattern: "GET /v1/groups/{group}/data", Role: DeployerOnHost, Grace: time.Second}
	Visits          = Route[Group, project.FreshVisit]{Pattern: "GET /v1/groups/{group}/visits", Role: Deployer, Grace: 5 * time.Second} // the proxy may be on any node
	Foresee         = Route[GroupWith[project.Outline], project.OutlineReply]{Pattern: "POST /v1/groups/{group}/foresee", Role: DeployerOnTrial, Grace: time.Minute}
	Repair          = Route[Group, project.Verdict]{Pattern: "POST /v1/groups/{group}/repair", Role: DeployerOnHost, Grace: time.Minute}
	Wait            = Route[Group, entrance.Wait]{Pattern: "GET /v1/groups/{group}/wait", Role: DeployerOnHost}
	OpenNow         = Route[Group, None]{Pattern: "POST /v1/groups/{group}/open", Role: DeployerOnHost, Event: "open"}
	DeleteLeftovers = Route[GroupWith[[]string], project.Stored]{Pattern: "POST /v1/groups/{group}/delete-leftovers", Role: Operator, Event: "delete-leftovers", Grace: time.Second} // by path
	Transfer        = Route[Group, None]{Pattern: "POST /v1/groups/{group}/transfer", Role: Operator, Protocol: transfer.Protocol}
	BackUp          = Route[Group, None]{Pattern: "POST /v1/groups/{group}/back-up", Role: DeployerOnHost, Protocol: transfer.Protocol}

	Exec        = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/exec", Role: DeployerWithExec, Event: "exec", Protocol: console.Protocol}
	Run         = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/run", Role: DeployerWithExec, Event: "run", Protocol: console.Protocol}
	Copy        = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/cp", Role: DeployerWithExec, Event: "cp", Protocol: console.Protocol}
	CopyStopped = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/cp-stopped", Role: DeployerWithExec, Event: "cp", Protocol: console.Protocol}
	Salvage     = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/salvage", Role: DeployerWithExec, Event: "salvage", Protocol: console.Protocol}
	Forward     = Route[Service, None]{Pattern: "POST /v1/sessions/{group}/{service}/forward", Role: DeployerWithExec, Event: "forward", Protocol: console.Protocol}
	Relay       = Route[None, None]{Pattern: relay.Path, Role: User, Protocol: relay.Protocol}
)

// The timeouts that several callers share.
const (
	SurveyTimeout  = 15 * time.Second // for a look at a node's files and units
	ForeseeTimeout = time.Minute
	MaxTimeout     = time.Hour // the longest that a node accepts
)

// None is a request without parameters, or a response without values.
type None struct{}

// A Payload is a request that has only a body.
type Payload[B any] struct{ Body B }

// A Group is a request about one group.
type Group struct {
	Name string `param:"group"`
}

// A GroupWith is a Group with a body.
type GroupWith[B any] struct {
	Name string `param:"group"`
	Body B
}

// A Service is the request for a session. A node that does not run the service responds with errcode.Elsewhere.
type Service struct {
	Group string `param:"group"`
	Name  string `param:"service"`
}

// A VitalsQuery asks what the services of a group do.
type VitalsQuery struct {
	Group string `param:"group"`
	Usage bool   `param:"usage"` // of CPU and memory too
}

// A DriftQuery asks how a node differs from those of some groups that it has.
type DriftQuery struct {
	Groups []string `param:"group"`
}

// A LoginQuery asks who can log in, and which of some keys the node would refuse to revoke.
type LoginQuery struct {
	Revoke []string `param:"revoke"`
}

// A SecretQuery asks which units use a secret.
type SecretQuery struct {
	Secret string `param:"secret"`
}

// A LogQuery selects entries of the journal, of a container or of an application.
type LogQuery struct {
	Units     []string `param:"unit"`
	Container string   `param:"container"`
	Project   string   `param:"project"`
	Services  []string `param:"service"` // of the project; empty for all
	// Lines is how many of the newest entries to send. A second value replaces the first, counts for each container of
	// the project, and has no limit.
	Lines  []int     `param:"lines"`
	Since  time.Time `param:"since"`
	Follow bool      `param:"follow"`
}

// IsLong reports whether Lines has its second value.
func (q LogQuery) IsLong() bool { return len(q.Lines) > 1 }

// A LogEntry is one message of a log.
type LogEntry struct {
	Time    time.Time `json:"time"`
	Node    string    `json:"node,omitempty"` // the client sets it
	Source  string    `json:"source"`         // a program, or a container
	Message string    `json:"message"`
}

// A ContainerQuery asks for the containers that run, or for all.
type ContainerQuery struct {
	All bool `param:"all"`
}

// A Container lacks its command and environment, where people put passwords.
type Container struct {
	Node    string    `json:"node,omitempty"` // the client sets it
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Image   string    `json:"image"`
	State   string    `json:"state"`
	Status  string    `json:"status"`
	Created time.Time `json:"created"`
	Ports   []string  `json:"ports"` // the published ports, as docker ps shows them
}

// A RestartOrder names a unit, a container or GROUP/SERVICE.
type RestartOrder struct {
	Name string `param:"name"`
	// Settle shortens the few seconds for which a node watches what it has restarted, unless it is nil.
	Settle *time.Duration `param:"settle"`
	// Earlier names what has been restarted without that watch, and is to be watched along with Name.
	Earlier []string `param:"earlier"`
}

// A RebootOrder fails with errcode.Busy while the node's permit waits for something that ends by itself.
type RebootOrder struct {
	Force bool `param:"force"` // asks for no permit
}

// A Step is how far a restart or a reboot has come.
type Step struct {
	State string   `json:"state"` // absent, standby, restarting or would restart; draining or rebooting
	Names []string `json:"names,omitempty"`
}

// A Baseline is what worked before a reboot. The client keeps it meanwhile, and only the node's health gate reads it.
type Baseline = json.RawMessage

// A GateVerdict has no problem if the node works as it did in a Baseline.
type GateVerdict struct {
	Problem string `json:"problem"`
}

// UpgradeFacts are what `nodectl upgrade` decides by.
type UpgradeFacts struct {
	Status      control.Status `json:"status"`
	CommandLine string         `json:"commandLine"` // the kernel's
	Publisher   bool           `json:"publisher"`   // the node has a trusted root
	SecureBoot  bool           `json:"secureBoot"`
	TakesDeltas bool           `json:"takesDeltas"`           // always true; some clients refuse a node without it
	TakesOrders bool           `json:"takesOrders,omitempty"` // likewise
}

// An UpdaterCommand has one of the verbs check, cancel and rollback of control.Command.
type UpdaterCommand struct {
	Verb  string `param:"verb"`
	Force bool   `param:"force"` // for rollback; see UpgradeOrder
}

// A BundleUpload is a file of a release that a workstation is about to hand over.
type BundleUpload struct {
	Digest string `param:"digest"`
	Size   int64  `param:"size"`
	Body   io.Reader
}

// An UpgradeOrder goes with a bundle.
type UpgradeOrder struct {
	Root  []byte `json:"root"` // the TUF root that verifies this bundle, and no other
	Now   bool   `json:"now,omitempty"`
	Retry bool   `json:"retry,omitempty"`
	// IsRepair says that an operator has named only this node, so its reboot may take the last working instance of a service.
	IsRepair bool `json:"repair,omitempty"`
	// Force is an operator's override of the permit, as for `updatectl reboot --force`.
	Force bool `json:"force,omitempty"`
}
