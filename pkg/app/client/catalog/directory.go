package catalog

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// butaneFileInDir is the config of a subdirectory that also has its local files.
const butaneFileInDir = "config.bu"

// A Directory is what a directory of configs asks for.
type Directory struct {
	// Changes are the drafts that differ from the store, or whose last rollout failed, sorted by name.
	Changes   []Draft
	Unchanged []string
	// Extra are the deletions of the groups that the directory lacks, and that the caller may delete.
	Extra []Draft
}

// ReadDirectory drafts a group from each config in a directory, and checks them all. The options that a config lacks have
// their defaults, so the result does not depend on earlier revisions. consentsOf also gets the names of all its groups.
func (c *Catalog) ReadDirectory(ctx context.Context, dir string, log io.Writer, consentsOf func(name string, all []string) (project.Consents, error)) (all Directory, err error) {
	configs, ignored, err := listConfigs(dir)
	if err != nil {
		return all, err
	}
	names := slices.Sorted(maps.Keys(configs))
	for _, name := range names {
		consents, err := consentsOf(name, names)
		if err != nil {
			return all, err
		}
		d, err := c.readDeclared(ctx, name, configs[name], consents, log)
		if err == nil && c.repeats(d, c.Groups[name].Latest()) {
			all.Unchanged = append(all.Unchanged, name)
			continue
		}
		if err == nil {
			err = c.checkAmong(ctx, d, all.Changes)
		}
		if err != nil {
			return all, fmt.Errorf("group %s: %w", name, err)
		}
		all.Changes = append(all.Changes, d)
	}
	state := c.State()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(state.Names(), maps.Keys(c.Groups))))) {
		exists := c.InEffect(name).Digest != "" || state.Status(name).Phase == rollout.Orphaned
		allowed := c.allowed == nil || slices.Contains(c.allowed, name)
		switch {
		case !exists || !allowed || configs[name] != "", name == project.ProxyGroup:
		case ignored[name] != "": // pruning would take a slip for a deletion
			return all, fmt.Errorf("%s has the name of a group, but is no config; rename or remove it", ignored[name])
		default:
			all.Extra = append(all.Extra, c.Draft(name, nil))
		}
	}
	return all, nil
}

func (c *Catalog) readDeclared(ctx context.Context, name, path string, consents project.Consents, log io.Writer) (Draft, error) {
	d, options, err := c.read(ctx, name, source{Source: plan.Source{Files: []string{path}, Log: log}})
	if err != nil {
		return d, err
	}
	if options.Selector == nil && len(d.Selector) > 0 {
		return d, fmt.Errorf("%s has no selector, so the group would spread from %q to all nodes; give it one in x-corebox, or \"\" for all", path, d.Selector)
	}
	d.Consents = consents
	d.resetOptions()
	d.TakeOptions(options)
	return c.Place(ctx, d)
}

// checkAmong is Check for a draft that will be stored after some others.
func (c *Catalog) checkAmong(ctx context.Context, d Draft, earlier []Draft) error {
	if err := c.Check(ctx, d); err != nil {
		return err
	}
	for _, other := range earlier {
		if len(d.Services)+len(other.Services) > 0 || !d.Selector.Overlaps(other.Selector) {
			continue
		}
		if problems := c.conflicts(d, other); len(problems) > 0 {
			return fmt.Errorf("it conflicts with group %s, and a node could be in both:\n  %s", other.Group, strings.Join(problems, "\n  "))
		}
	}
	return nil
}

// listConfigs returns the paths of a directory's configs and of its other entries, by the names that they have as groups.
func listConfigs(dir string) (configs, ignored map[string]string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	if file := composeFileIn(dir); file != "" {
		return nil, nil, fmt.Errorf("%s does not name a group; move the project to a subdirectory, or use 'nodectl group set NAME -f %s'", file, dir)
	}
	configs, ignored = map[string]string{}, map[string]string{}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		name, config, err := configAt(path)
		switch {
		case err != nil:
			return nil, nil, err
		case config == "":
			name, _, _ = strings.Cut(strings.ToLower(entry.Name()), ".")
			ignored[name] = path
		case registry.CheckName(name) != nil:
			return nil, nil, fmt.Errorf("%s: %w", path, registry.CheckName(name))
		case configs[name] != "":
			return nil, nil, fmt.Errorf("both %s and %s are group %s", configs[name], config, name)
		default:
			configs[name] = config
		}
	}
	if len(configs) == 0 {
		return nil, nil, fmt.Errorf("%s has no config, such as NAME.bu, NAME.yaml or NAME/compose.yaml", dir)
	}
	return configs, ignored, nil
}

// configAt returns the group that a file or directory stands for and what to read it from, or "".
func configAt(path string) (name, config string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", "", err
	}
	name, extension := filepath.Base(path), filepath.Ext(path)
	if !info.IsDir() {
		if slices.Contains([]string{".bu", ".butane", ".ign", ".yaml", ".yml", ".container"}, extension) {
			return strings.TrimSuffix(name, extension), path, nil
		}
		return "", "", nil
	}
	entries, err := os.ReadDir(path)
	hasQuadlets := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isQuadlet(e.Name()) })
	switch config := firstIn(path, butaneFileInDir); {
	case len(config) > 0:
		return name, config[0], nil
	case hasQuadlets || composeFileIn(path) != "":
		return name, path, nil
	}
	return "", "", err
}
