package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A ServicePlan is what a draft does to a service of a Compose project. It names keys, and has none
// of their values.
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
}

// planServices compares a placed draft with the document in effect.
func (c *Catalog) planServices(ctx context.Context, d Draft, old []byte) ([]ServicePlan, error) {
	before, err := c.servicesOf(ctx, d.Group, old)
	if err != nil {
		return nil, err
	}
	after, err := c.servicesOf(ctx, d.Group, d.Text)
	if err != nil {
		return nil, err
	}
	var plans []ServicePlan
	goal := c.Rollouts[d.Group].Goal()
	for i, s := range after {
		p := ServicePlan{Name: s.Name, Nodes: c.NodesFor(d.Selector, d.Services[i]), Mode: modeOf(s), Image: describeImage(s), Changes: []string{"added"}}
		p.Data = s.Data
		if d.Group != project.ProxyGroup { // which responds only to its names
			p.URLs = c.urlsOf(s, p.Nodes)
		}
		for _, route := range s.Routes() {
			p.Hosts = append(p.Hosts, route.Host)
		}
		if at := slices.IndexFunc(before, func(o project.Service) bool { return o.Name == s.Name }); at >= 0 {
			p.Changes, p.Emptied = differences(before[at], s), emptied(before[at], s)
			if at < len(goal.Services) {
				p.Changes = append(p.Changes, moves(c.NodesFor(goal.Selector, goal.Services[at]), p.Nodes)...)
			}
		}
		if s.Once && d.Digest != goal.Digest && !slices.Contains(c.SkipMigrations, s.Name) {
			p.Changes = append(p.Changes, "runs")
		}
		plans = append(plans, p)
	}
	for _, s := range before {
		if !slices.ContainsFunc(after, func(o project.Service) bool { return o.Name == s.Name }) {
			plans = append(plans, ServicePlan{Name: s.Name, Nodes: []string{}, Changes: []string{"removed"}, Data: s.Data})
		}
	}
	return plans, nil
}

func (c *Catalog) servicesOf(ctx context.Context, group string, text []byte) ([]project.Service, error) {
	if !project.IsManifest(text) {
		return nil, nil
	}
	m, err := project.ParseManifest(text)
	if err != nil {
		return nil, err
	}
	return c.parts(group).services(ctx, m)
}

func moves(before, after []string) (changes []string) {
	for _, node := range after {
		if !slices.Contains(before, node) {
			changes = append(changes, "starts on "+node)
		}
	}
	for _, node := range before {
		if !slices.Contains(after, node) {
			changes = append(changes, "stops on "+node)
		}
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

// describeImage shortens the digest.
func describeImage(s project.Service) string {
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
	for _, key := range changedKeys(old.Definition, now.Definition) {
		if key == project.RoutesKey && slices.EqualFunc(old.Routes(), now.Routes(), isWrittenAlike) {
			continue
		}
		if key == project.RoutesKey || key == project.AutoUpdateKey {
			key = strings.Replace(key, "x-corebox-", "x-corebox.", 1)
		}
		if key != "environment" {
			changes = append(changes, key)
			continue
		}
		var before, after map[string]json.RawMessage
		_, _ = json.Unmarshal(old.Definition[key], &before), json.Unmarshal(now.Definition[key], &after) // either may be absent
		for _, variable := range changedKeys(before, after) {
			changes = append(changes, "environment."+variable)
		}
	}
	for _, kind := range []string{"networks", "volumes", "configs", "secrets"} {
		for _, name := range changedKeys(old.Resources[kind], now.Resources[kind]) {
			changes = append(changes, kind+"."+name)
		}
	}
	for _, file := range changedKeys(contents(old.Sums()), contents(now.Sums())) {
		changes = append(changes, "file "+strings.TrimPrefix(file, "project/"))
	}
	if !maps.Equal(old.Variables, now.Variables) || !maps.Equal(old.Secrets, now.Secrets) {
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
	return a.Host == b.Host && a.Port == b.Port && a.Certificate == b.Certificate
}

// emptied finds what a missing line of .env does.
func emptied(old, now project.Service) (names []string) {
	var before, after map[string]string
	_, _ = json.Unmarshal(old.Definition["environment"], &before), json.Unmarshal(now.Definition["environment"], &after) // either may be absent
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if _, isSecret := now.Variables[name]; after[name] == "" && before[name] != "" && !isSecret {
			names = append(names, name)
		}
	}
	return names
}

func contents(files []project.File) map[string]json.RawMessage {
	byPath := map[string]json.RawMessage{}
	for _, f := range files {
		byPath[f.Path] = fmt.Appendf(nil, "%v %s", f.Mode, f.Data)
	}
	return byPath
}

func changedKeys(old, now map[string]json.RawMessage) []string {
	keys := slices.Concat(slices.Collect(maps.Keys(old)), slices.Collect(maps.Keys(now)))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return bytes.Equal(old[key], now[key]) })
}
