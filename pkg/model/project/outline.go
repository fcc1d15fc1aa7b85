package project

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// MaxOutline bounds an Outline as JSON.
const MaxOutline = 32 << 20

// An Outline is what a node needs to say whether some services would start on it.
type Outline struct {
	Group    string
	Services []Service // see Outlined
	Leaving  []string  // the services that would move from this node to another
	Consents Consents
	// Steps asks for the plan's steps too.
	Steps     bool     `json:",omitempty"`
	Document  string   `json:",omitempty"` // the digest of the manifest, for which a migration runs once
	Balanced  []string `json:",omitempty"` // the services whose Entry says so
	Skipped   []string `json:",omitempty"` // the migrations that the manifest skips
	Returning []string `json:",omitempty"` // see Terms
	// Postgres has, by service, the major version in an image that the node may lack so far. See PostgresOf.
	Postgres map[string]string `json:",omitempty"`
	// Redis has, by service, the result of RedisStorage, for which an outlined service lacks the command and the files.
	Redis map[string]*RedisStorage `json:",omitempty"`
	// Output asks ONLY for the last output of the containers that failed the trial of Document.
	Output bool `json:",omitempty"`
	// Members asks ONLY for the members of some networks.
	Members *MemberQuery `json:",omitempty"`
	// NoEngine says that the node has never had a container, so that nobody starts boxd to ask.
	NoEngine bool
}

// Outlined returns a service without its variables, and with the SHA-256 of each file in the place of its content.
func (s Service) Outlined() Service {
	outline := Service{Name: s.Name, Images: s.Images, Once: s.Once, Completes: s.Completes, PerNode: s.PerNode, Lock: s.Lock}
	outline.Settings = s.outlined()
	outline.Resources = Resources{"networks": s.Resources["networks"], "volumes": s.Resources["volumes"]}
	outline = outline.keysFrom(s,
		"container_name", "depends_on", "deploy", "devices", "image", "ipc", "mac_address", "network_mode", "networks", "pid", "ports", "scale",
		"stop_grace_period", "tmpfs", "volumes", "volumes_from",
	)
	if s.IsStopped() {
		outline.BeforeStop = &BeforeStop{} // the real value has the password of the backups
	}
	outline.OutlineSummary = s.Summary()
	outline.Data = s.Data
	outline.Files = s.Sums()
	return outline
}

// PostgresOf takes the variables of an image, and returns the only major version of Postgres whose data it can start on, or "".
// Derived images inherit PG_MAJOR. An image with PGTARGET upgrades its data by itself.
func PostgresOf(environment []string) (major string) {
	for _, variable := range environment {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case "PG_MAJOR":
			major = value
		case "PGTARGET":
			return ""
		}
	}
	return major
}

// An OutlineReply is one item of a node's response to an Outline. It has at most one of its fields.
type OutlineReply struct {
	Problem *Problem     `json:"problem,omitempty"`
	Step    *PlannedStep `json:"step,omitempty"`
	Output  *Output      `json:"output,omitempty"` // for Outline.Output
	Member  *Member      `json:"member,omitempty"` // for Outline.Members
	// Outcome is for Outline.Output too. It says what is back after a failed transaction, and what is not.
	Outcome string `json:"outcome,omitempty"`
}

// A Problem is a warning or a refusal of a node's plan.
type Problem struct {
	Service string `json:"service"`
	Text    string `json:"text"`            // completes the sentence "service NAME ...", and has the fix
	Fatal   bool   `json:"fatal,omitempty"` // the turn would fail
	IsRisk  bool   `json:"risk,omitempty"`  // the turn would go on, so the plan needs consent
}

// A PlannedStep is the Step of a service, with its description.
type PlannedStep struct {
	Service string `json:"service"`
	Text    string `json:"text"` // completes the sentence "service NAME ..."
	Step    *Step  `json:"step"` // never nil
}

// An Output is the last output of a service that has failed. Only who may deploy the group may see it.
type Output struct {
	Service string `json:"service"`
	Text    string `json:"output"`
	// FirstCrash is the end of its first run, if it was restarted after that.
	FirstCrash string `json:"firstCrash,omitempty"`
}

func (s PlannedStep) String() string { return "service " + s.Service + " " + s.Text }

func (p Problem) String() string { return "service " + p.Service + " " + p.Text }

// IsSystemPath reports whether a path of a node is none that applications keep data in.
func IsSystemPath(name string) bool {
	dirs := []string{"/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/tmp", "/usr", "/var/lib/docker", "/var/log", "/var/run"}
	return name == "/" || slices.ContainsFunc(dirs, func(dir string) bool { return contains(dir, name) })
}

// IsScratchPath reports whether a container keeps only logs, sockets or temporary files at a path.
func IsScratchPath(name string) bool {
	dirs := []string{"/dev", "/proc", "/run", "/sys", "/tmp", "/var/log", "/var/run", "/var/tmp"}
	return slices.ContainsFunc(dirs, func(dir string) bool { return contains(dir, name) })
}

// StopGrace returns how long the containers of a service may take to stop.
func (s Service) StopGrace() time.Duration {
	grace, err := time.ParseDuration(get[string](s, "stop_grace_period"))
	if err != nil {
		return 10 * time.Second // Docker's default
	}
	return grace
}

// Scale returns the number of a service's containers on each of its nodes.
func (s Service) Scale() int {
	replicas := get[struct{ Replicas *int }](s, "deploy").Replicas
	return *cmp.Or(get[*int](s, "scale"), replicas, new(1))
}
