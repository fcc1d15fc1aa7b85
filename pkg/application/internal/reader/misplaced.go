package reader

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/cli"
)

// Compose accepts an x- key almost anywhere, and drops those at the top of an included file. An
// x-corebox that is lost in this way would send a group to every node.

func isLikeExtension(key string) bool {
	return cli.Table{{Name: "corebox"}}.Nearest(strings.TrimLeft(strings.TrimPrefix(strings.ToLower(key), "x"), "-_")) != ""
}

// noteInclude is a listener of Compose's loader.
func (r *reader) noteInclude(event string, metadata map[string]any) {
	files, _ := metadata["path"].(types.StringList) // other events have none
	dir, _ := metadata["workingdir"].(string)
	for _, file := range files {
		if !filepath.IsAbs(file) {
			file = filepath.Join(dir, file)
		}
		if event == "include" && !slices.Contains(r.included, file) {
			r.included = append(r.included, file)
		}
	}
}

// checkExtensions refuses an x-corebox that is neither at the top of the project nor directly in a service.
func (r *reader) checkExtensions() error {
	for _, file := range slices.Concat(r.project.ComposeFiles, r.included) {
		text, _ := os.ReadFile(file) // Compose has read it, unless it is remote
		documents := yaml.NewDecoder(bytes.NewReader(text))
		for {
			var document yaml.Node
			if documents.Decode(&document) != nil { // the end; Compose has parsed it
				break
			}
			key, where := findMisplaced(&document, nil, slices.Contains(r.project.ComposeFiles, file))
			if key != nil {
				return fmt.Errorf("%s:%d: %s would be ignored here; %s belongs at the top of the main file, or directly in a service", file, key.Line, strings.Join(where, "."), extension)
			}
		}
	}
	return nil
}

// findMisplaced returns the first such key below a node, and its path.
func findMisplaced(node *yaml.Node, at []string, isMain bool) (*yaml.Node, []string) {
	if node.Kind == yaml.AliasNode {
		return findMisplaced(node.Alias, at, isMain)
	}
	for i, child := range node.Content {
		where := at
		if node.Kind == yaml.MappingNode {
			if i%2 == 0 {
				continue
			}
			key := node.Content[i-1]
			if key.Value != "<<" {
				where = append(slices.Clone(at), key.Value)
			}
			isExtension := strings.HasPrefix(strings.ToLower(key.Value), "x-") || strings.HasPrefix(strings.ToLower(key.Value), "x_")
			isRead := len(at) == 0 && isMain || len(at) == 2 && at[0] == "services" // which also refuses other spellings
			if isExtension && isLikeExtension(key.Value) && !isRead {
				return key, where
			}
			if isExtension { // it may hold anchors, which count where they are used
				continue
			}
		}
		if key, path := findMisplaced(child, where, isMain); key != nil {
			return key, path
		}
	}
	return nil, nil
}

// warnIgnored adds to the keys that Compose itself warns of.
func (d *draft) warnIgnored() error {
	c := d.config
	ignored := func(isSet bool, key, reason string) {
		if isSet {
			d.warnf("service %s: %s has no effect: %s", d.Name, key, reason)
		}
	}
	policy := d.project.Services[d.Name].PullPolicy
	refreshes := slices.Contains([]string{"daily", "weekly", types.PullPolicyRefresh}, policy) || strings.HasPrefix(policy, "every_")
	ignored(refreshes, "pull_policy", "each deploy resolves the tag, and x-corebox.auto-update does so on a schedule")
	if deploy := d.project.Services[d.Name].Deploy; deploy != nil {
		ignored(deploy.Mode != "" && deploy.Mode != "global", "deploy.mode", "only global has one")
	}
	ignored(c.CPUCount != 0, "cpu_count", "it is for Windows; use cpus")
	ignored(c.CPUPercent != 0, "cpu_percent", "it is for Windows; use cpus")
	if c.Deploy == nil {
		return nil
	}
	if restart := c.Deploy.RestartPolicy; restart != nil {
		ignored(restart.Delay != nil, "deploy.restart_policy.delay", "the engine waits longer after each crash")
		ignored(restart.Window != nil, "deploy.restart_policy.window", "it is only honored in Swarm mode")
	}
	if reserved := c.Deploy.Resources.Reservations; reserved != nil {
		ignored(reserved.NanoCPUs != 0, "deploy.resources.reservations.cpus", "nothing places services by their needs; use cpu_shares")
		ignored(len(reserved.GenericResources) > 0, "deploy.resources.reservations.generic_resources", "nothing places services by their needs")
	}
	return nil
}
