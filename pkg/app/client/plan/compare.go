package plan

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A ServicePlan is what a change does to a service of a Compose project. It names keys, and has no value that
// may be hidden. The status describes a service by comparing it with itself.
type ServicePlan struct {
	Name    string   `json:"name"`
	Nodes   []string `json:"nodes"`
	Mode    string   `json:"mode,omitempty"` // how it uses its nodes, unless it just runs on each
	Image   string   `json:"image,omitempty"`
	Changes []string `json:"changes"`
	Data    []string `json:"data,omitempty"`
	URLs    []string `json:"urls,omitempty"`
	Hosts   []string `json:"hosts,omitempty"`   // for HTTPS
	Emptied []string `json:"emptied,omitempty"` // the variables that it still names, but that lose their values
	// RestartsWith are the services on which it depends with "restart: true".
	RestartsWith []string `json:"-"`
}

// Compare returns a ServicePlan for each wanted service, in their order, and then for each that is removed.
func Compare(now, wanted State) (plans []ServicePlan) {
	for _, s := range wanted.Services {
		p := ServicePlan{Name: s.Name, Nodes: s.Nodes, Mode: modeOf(s.Service), Image: DescribeImage(s.Service), Changes: []string{"added"}, Data: s.Data, URLs: s.URLs}
		p.Hosts = lists.Map(s.Routes, project.Route.Name)
		for _, d := range s.Dependencies() {
			if d.Restart {
				p.RestartsWith = append(p.RestartsWith, d.Name)
			}
		}
		if old, exists := now.Find(s.Name); exists {
			p.Changes = append(differences(old.Service, s.Service), moves(old.Nodes, s.Nodes)...)
			p.Emptied = emptied(old.Service, s.Service)
		}
		if migratesNow(now, wanted, s) {
			p.Changes = append(p.Changes, "runs")
		}
		plans = append(plans, p)
	}
	for _, s := range now.Services {
		if _, stays := wanted.Find(s.Name); !stays {
			plans = append(plans, ServicePlan{Name: s.Name, Nodes: []string{}, Changes: []string{"removed"}, Data: s.Data})
		}
	}
	return plans
}

// migratesNow reports whether a service is a migration that runs for the wanted revision.
func migratesNow(now, wanted State, s Service) bool {
	return s.Once && !s.IsSkipped && wanted.Revision.Digest != now.Revision.Digest
}

func moves(before, after []string) (changes []string) {
	for _, node := range without(after, before) {
		changes = append(changes, "starts on "+node)
	}
	for _, node := range without(before, after) {
		changes = append(changes, "stops on "+node)
	}
	return changes
}

func modeOf(s project.Service) string {
	switch {
	case s.Lock != nil:
		return "one active"
	case s.Tasks().Job != nil:
		return "scheduled"
	case s.Once:
		return "once"
	case len(s.Data) > 0 && !s.PerNode:
		return "keeps data"
	}
	return ""
}

// DescribeImage returns the name of a service's image, with the beginning of its digest.
func DescribeImage(s project.Service) string {
	if len(s.Images) == 0 {
		return ""
	}
	image := s.Images[0]
	name, _, _ := strings.Cut(image.Name, "@")
	_, digest, _ := strings.Cut(image.Pinned, "@sha256:")
	if len(image.Blobs) > 0 {
		digest = image.Blobs[0].Digest
	}
	return fmt.Sprintf("%s@%.12s", name, digest)
}

// differences names the keys, variables and files in which two versions of a service differ.
func differences(old, now project.Service) []string {
	changes := []string{}
	switch {
	case old.IsStopped() == now.IsStopped():
	case now.IsStopped():
		changes = append(changes, "stopped")
	default:
		changes = append(changes, "started")
	}
	old, now = old.Start(), now.Start()
	if slices.EqualFunc(old.Routes, now.Routes, isWrittenAlike) {
		old.Routes, old.Password = now.Routes, now.Password
	}
	for _, key := range project.ChangedKeys(old, now) {
		if key != "environment" {
			changes = append(changes, key)
			continue
		}
		for _, variable := range project.ChangedVariables(old, now) {
			changes = append(changes, "environment."+variable)
		}
	}
	changes = append(changes, project.ChangedResources(old, now)...)
	for _, file := range project.ChangedFiles(old.Sums(), now.Sums()) {
		changes = append(changes, "file "+strings.TrimPrefix(file, "project/"))
	}
	hasOtherSecrets := !maps.Equal(old.Variables, now.Variables) || !maps.Equal(old.Secrets, now.Secrets)
	if hasOtherSecrets && !slices.Contains(changes, "secrets") {
		changes = append(changes, "secrets")
	}
	if !reflect.DeepEqual(old.Lock, now.Lock) || old.PerNode != now.PerNode || old.RegistryAuth != now.RegistryAuth {
		changes = append(changes, "x-corebox")
	}
	for i := range changes {
		if strings.HasPrefix(changes[i], "file ") {
			changes[i] = project.Redact(changes[i], project.HiddenOf("", old, now))
		}
	}
	return changes
}

func isWrittenAlike(a, b project.Route) bool {
	return reflect.DeepEqual(a.SiteSettings, b.SiteSettings) && a.Host == b.Host && a.Port == b.Port && a.Certificate == b.Certificate && a.Path == b.Path && a.IsUnchecked == b.IsUnchecked
}

// emptied finds what a missing line of .env does.
func emptied(old, now project.Service) (names []string) {
	before, after := old.Environment(), now.Environment()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if _, isSecret := now.Variables[name]; after[name] == "" && before[name] != "" && !isSecret {
			names = append(names, name)
		}
	}
	return names
}
