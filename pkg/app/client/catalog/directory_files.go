package catalog

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// butaneFileInDir is the config of a subdirectory that also has its local files.
const butaneFileInDir = "config.bu"

// A listing has the paths of a directory's entries, by the names that they have as groups.
type listing struct {
	configs, ignored map[string]string
	faults           map[string]error // of some configs
	misses           []string         // the paths that are ignored

	cluster    clusterfile.File
	entries    map[string]clusterfile.Group // that have named the configs
	ofSections map[string]error             // nil for a section without a fault
}

// listConfigs takes the checkout that the directory is in, or "".
func listConfigs(dir, checkout string) (listing, error) {
	l := listing{configs: map[string]string{}, ignored: map[string]string{}, faults: map[string]error{}, entries: map[string]clusterfile.Group{}}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return l, err
	}
	l.cluster, l.ofSections, err = readClusterFile(dir)
	if err != nil {
		return l, err
	}
	if len(l.cluster.Groups) > 0 {
		l.addEntries(dir, checkout, l.cluster.Groups)
		return l, nil
	}
	if file := composeFileIn(dir); file != "" {
		return l, fmt.Errorf("%s does not name a group; add a %s with 'groups: [{path: ., name: NAME}]'", file, clusterfile.Name)
	}
	for _, entry := range entries {
		if path := filepath.Join(dir, entry.Name()); isMisnamedClusterFile(path) {
			return l, fmt.Errorf("%s describes the cluster; rename it to %s", path, clusterfile.Name)
		}
		if !strings.HasPrefix(entry.Name(), ".") && entry.Name() != clusterfile.Name {
			l.add(filepath.Join(dir, entry.Name()))
		}
	}
	if len(l.configs) == 0 && l.cluster.Nodes == nil && l.cluster.OS == nil {
		return l, fmt.Errorf("%s has no config, such as NAME.bu, NAME.yaml or NAME/compose.yaml; 'groups' in a %s can name others", dir, clusterfile.Name)
	}
	return l, nil
}

func (l *listing) add(path string) {
	meant, _, _ := strings.Cut(strings.ToLower(filepath.Base(path)), ".")
	name, config, err := configAt(path)
	switch {
	case err != nil:
		l.put(meant, path, err)
	case config == "":
		l.ignored[meant] = path
		l.misses = append(l.misses, path)
	case registry.CheckName(name) != nil: // the group that it may mean is not deleted
		l.put(meant, path, fmt.Errorf("%s: %w", path, registry.CheckName(name)))
	default:
		l.put(name, config, nil)
	}
}

func (l *listing) put(name, config string, fault error) {
	if invalid := registry.CheckName(name); fault == nil && invalid != nil {
		fault = fmt.Errorf("%s: %w", config, invalid)
	}
	if fault == nil && l.configs[name] != "" {
		fault = fmt.Errorf("both %s and %s are group %s; 'groups' in %s can give one another name", l.configs[name], config, name, clusterfile.Name)
	}
	l.configs[name], l.faults[name] = cmp.Or(l.configs[name], config), cmp.Or(l.faults[name], fault)
}

// configAt returns the group that a file or directory stands for and what to read it from, or "".
func configAt(path string) (name, config string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", "", err
	}
	name, extension := filepath.Base(path), filepath.Ext(path)
	if !info.IsDir() {
		if isConfigFile(name) {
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

func isConfigFile(name string) bool {
	return slices.Contains([]string{".bu", ".butane", ".ign", ".yaml", ".yml", ".container"}, filepath.Ext(name))
}

// nearMisses warns of the files that look like configs, but belong to no group.
func (l *listing) nearMisses() []document.Problem {
	var report document.Report
	warn := func(path, advice string) {
		report.Warnf(document.Position{File: path}, "it is ignored, although it looks like a config; %s", advice)
	}
	for _, path := range l.misses {
		files, err := os.ReadDir(path)
		if err != nil && (resembles(filepath.Base(path), isConfigFile) || resembles(filepath.Base(path), isQuadlet)) {
			warn(path, "a group's file ends in .bu, .butane, .ign, .yaml, .yml or .container")
		}
		for _, file := range files {
			if resembles(file.Name(), isMainFile) {
				warn(filepath.Join(path, file.Name()), "a group's directory has compose.yaml, config.bu or Quadlet files")
			}
		}
	}
	return report.Problems()
}

// resembles reports whether a file's name would fit in lower case, or without its last extension.
func resembles(name string, fits func(string) bool) bool {
	name = strings.ToLower(strings.TrimSpace(name))
	return fits(name) || fits(strings.TrimSuffix(name, filepath.Ext(name)))
}

// isMainFile reports whether a file could be meant as the config of its directory. Other YAML and JSON files are usually data.
func isMainFile(name string) bool {
	isCompose := strings.Contains(name, "compose") && isConfigFile(name)
	return isCompose || isQuadlet(name) || slices.Contains([]string{".bu", ".butane"}, filepath.Ext(name))
}
