package project

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A Step is what a node's plan does to one service.
type Step struct {
	Action   Action `json:"action"`
	Downtime bool   `json:"downtime,omitempty"` // no container of the service runs on the node for a while
	// Irreversible says why a revert cannot undo the step, or is empty.
	Irreversible string `json:"irreversible,omitempty"`
	Data         []Data `json:"data,omitempty"`
	// Leaves has the written places that the service has now, and would no longer have. It lacks the places that a move or
	// a restore replaces, and the places of a removed service that another service goes on writing to.
	Leaves []Data `json:"leaves,omitempty"`
	// Discards has the paths at which the containers that go have a database or uploads in no mount, and which no volume gets.
	Discards []string `json:"discards,omitempty"`
	// OtherWriters says why a Transaction could not keep all others from its data. It completes the sentence "service NAME ...".
	OtherWriters string `json:"otherWriters,omitempty"`
	// OutsideDatabases are the databases and queues outside the application that the service's present containers have used.
	OutsideDatabases []netip.AddrPort `json:"outsideDatabases,omitempty"`
}

// CannotBeUndone comes before Step.Irreversible, at the end of the text of a step.
const CannotBeUndone = "; that cannot be undone, because "

// An Action is the kind of a Step.
type Action string

// The actions.
const (
	Keep    Action = "keep"
	Create  Action = "create"
	Start   Action = "start"
	Scale   Action = "scale"
	Replace Action = "replace"
	Migrate Action = "migrate" // runs a service that others wait for
	Adopt   Action = "adopt"
	Remove  Action = "remove"
)

// Data is a volume or a directory of a service, as its node has found it.
type Data struct {
	Name string `json:"name"` // as in Service.Data, if it is there
	// RealName is what the node calls it, if the service has another place than its definition names, as after an adoption.
	RealName string `json:"realName,omitempty"`
	Target   string `json:"target"` // in the container
	ReadOnly bool   `json:"readOnly,omitempty"`
	Written  bool   `json:"written,omitempty"` // it has more than the project's own files
}

// A Summary is what a plan needs of the keys that an Outline leaves out, because they may have hidden values.
type Summary struct {
	// Digest changes with whatever replaces the service's containers, except for its image.
	Digest string `json:"digest"`
	// Settings changes with its files and its working directory, which could tell its program where to keep data.
	Settings string `json:"settings,omitempty"`
	// Command changes with its entrypoint and its command.
	Command string `json:"command,omitempty"`
	// NamedTargets has a line for each target of a mount that its command or its variables name.
	NamedTargets string `json:"namedTargets,omitempty"`
	Healthcheck  bool   `json:"healthcheck,omitempty"`
}

// Summary is the same for a service and for its outline.
func (s Service) Summary() Summary {
	if s.OutlineSummary != (Summary{}) {
		return s.OutlineSummary
	}
	definition := s.restarting(codec.Containers, s.without("depends_on", "deploy", "image", "scale").Definition)
	deploy := get[object](s, "deploy")
	delete(deploy, "placement")
	delete(deploy, "replicas")
	lock := ""
	if started := s.Start(); started.Lock != nil { // a stop changes no summary
		lock = started.Lock.Name
	}
	sum := sha256.New()
	inputs := Service{Definition: definition, Resources: s.Resources, Variables: s.Variables, Files: s.Sums(), Secrets: s.Secrets, Completes: s.Completes}
	_ = json.NewEncoder(sum).Encode([]any{inputs, deploy, lock}) // it was JSON before
	settings := sha256.New()
	for _, key := range []string{"working_dir", "user", "configs"} {
		settings.Write(s.Definition[key])
	}
	_ = json.NewEncoder(settings).Encode([]any{inputs.Files, s.Resources["configs"]}) // it was JSON before
	command := sha256.Sum256(slices.Concat(s.Definition["entrypoint"], s.Definition["command"]))
	return Summary{
		Digest: fmt.Sprintf("%.16x", sum.Sum(nil)), Settings: fmt.Sprintf("%.16x", settings.Sum(nil)),
		Command:      fmt.Sprintf("%.2x", command), // so short that it gives no password away
		NamedTargets: s.namedTargets(), Healthcheck: s.HasHealthcheck(),
	}
}

func (s Service) namedTargets() string {
	text := slices.Concat(s.Definition["command"], s.Definition["entrypoint"], s.Definition["environment"])
	var named []string
	for _, m := range s.VolumeEntries() {
		target := path.Clean(m.Target)
		if isNamed, _ := regexp.Match(`[^\w.]`+regexp.QuoteMeta(target)+`[^\w.-]`, text); isNamed { // the pattern is quoted
			named = append(named, target)
		}
	}
	return strings.Join(named, "\n")
}

// HasSameCode reports whether two definitions have the same image, and make the same containers from it.
func (s Service) HasSameCode(other Service) bool {
	return s.ImageDigest() == other.ImageDigest() && s.Summary().Digest == other.Summary().Digest
}
