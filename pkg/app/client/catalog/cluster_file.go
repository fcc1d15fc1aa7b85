package catalog

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file reads corebox.yaml.

// readClusterFile returns the faults of the nodes and of the OS by section, because they hold up no group. Any other fault is an error.
func readClusterFile(dir string) (f clusterfile.File, faults map[string]error, err error) {
	name := filepath.Join(dir, clusterfile.Name)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil, nil
	}
	if err != nil {
		return f, nil, err
	}
	var whole, nodes, system document.Report
	top := document.Parse(name, document.Normalize(text), &whole)
	if top.Get("services") != nil || top.Get("variant") != nil {
		whole.Errorf(top.At, "this file describes the cluster, and is no group's config; rename a config to corebox.yml")
		return f, nil, refusalOf(&whole)
	}
	checkKeys(&whole, top, "nodes", "os", "groups")
	f = clusterfile.File{Nodes: parseNodes(&nodes, top.Get("nodes")), OS: parseOS(&system, top.Get("os"))}
	for _, entry := range whole.Items(top.Get("groups")) {
		f.Groups = append(f.Groups, parseGroup(&whole, entry))
	}
	isGroups := func(n *document.Node) bool { return n.Name == "groups" }
	if !top.Empty() && slices.ContainsFunc(top.Children, isGroups) && len(f.Groups) == 0 {
		whole.Errorf(lists.First(top.Children, isGroups).At, "it has no entry; add one, or remove the key")
	}
	return f, map[string]error{clusterfile.NodesSection: refusalOf(&nodes), clusterfile.OSSection: refusalOf(&system)}, refusalOf(&whole)
}

// isMisnamedClusterFile finds a slip that would otherwise count as the removal of the labels and of the version.
func isMisnamedClusterFile(file string) bool {
	name := filepath.Base(file)
	if name == clusterfile.Name || strings.Replace(strings.ToLower(name), ".yml", ".yaml", 1) != clusterfile.Name {
		return false
	}
	text, _ := os.ReadFile(file) // reading it as a config reports the error
	top := document.Parse(file, document.Normalize(text), new(document.Report))
	return top.Get("nodes") != nil || top.Get("os") != nil || top.Get("groups") != nil && len(top.Children) == 1
}

// refusalOf returns nil for a report without errors.
func refusalOf(r *document.Report) error {
	if !r.Failed() {
		return nil
	}
	return refusedError{first: r.Errors()[0], problems: r.Problems()}
}

// fieldsOf returns the values of a mapping, and reports anything else.
func fieldsOf(r *document.Report, n *document.Node) []*document.Node {
	if !r.Expect(n, document.Map) {
		return nil
	}
	return n.Children
}

func checkKeys(r *document.Report, n *document.Node, known ...string) {
	for _, field := range fieldsOf(r, n) {
		if !slices.Contains(known, field.Name) {
			r.Errorf(field.At, "unknown key; use %s", strings.Join(known, ", "))
		}
	}
}

// textOf reports a key without a value, which is more likely a slip than an empty text.
func textOf(r *document.Report, n *document.Node) string {
	if n.Kind == document.Null || n.Name == "version" && n.Text == "" {
		r.Errorf(n.At, "it has no value")
	}
	return r.Text(n)
}

func reportError(r *document.Report, n *document.Node, err error) {
	if err != nil && !r.FailedAt(n.At) {
		r.Errorf(n.At, "%v", err)
	}
}

func parseNodes(r *document.Report, n *document.Node) map[string]labels.Labels {
	if n.Empty() {
		return nil
	}
	all := map[string]labels.Labels{}
	for _, node := range fieldsOf(r, n) {
		reportError(r, node, labels.CheckName(node.Name))
		checkKeys(r, node, "labels")
		all[node.Name] = labels.Labels{}
		for _, label := range fieldsOf(r, node.Get("labels")) {
			one := labels.Labels{label.Name: textOf(r, label)}
			reportError(r, label, one.Check())
			_, err := labels.ParseNew(one.String())
			reportError(r, label, err)
			all[node.Name][label.Name] = one[label.Name]
		}
		if len(all[node.Name]) > labels.Max {
			r.Errorf(node.At, "it has more than %d labels", labels.Max)
		}
	}
	return all
}

func parseOS(r *document.Report, n *document.Node) *clusterfile.OS {
	if n.Empty() {
		return nil
	}
	system := &clusterfile.OS{Options: map[string]string{}}
	for _, field := range fieldsOf(r, n) {
		text := textOf(r, field)
		if field.Name == "version" {
			system.Version = text
			continue
		}
		system.Options[field.Name] = text
	}
	key, err := upgrades.Declaration{Version: system.Version, Options: system.Options}.Check()
	reportError(r, n.Get(key), err)
	return system
}

func parseGroup(r *document.Report, n *document.Node) clusterfile.Group {
	checkKeys(r, n, "path", "name", "selector")
	g := clusterfile.Group{Line: n.At.Line}
	for _, field := range fieldsOf(r, n) {
		switch field.Name {
		case "path":
			g.Path = textOf(r, field)
			reportError(r, field, checkPattern(g.Path))
		case "name":
			g.Name = textOf(r, field)
			reportError(r, field, labels.CheckName(strings.ReplaceAll(g.Name, "*", "x")))
		case "selector":
			selector, err := labels.ParseSelector(textOf(r, field))
			reportError(r, field, err)
			g.Selector = &selector
		}
	}
	switch {
	case r.Failed():
	case g.Path == "":
		r.Errorf(n.At, "it needs a path")
	case g.Name == "" && slices.Contains([]string{".", ".."}, path.Base(path.Clean(g.Path))):
		r.Errorf(n.At, "the path %s needs a name", g.Path)
	}
	return g
}

func checkPattern(pattern string) error {
	_, err := path.Match(pattern, "")
	switch {
	case path.IsAbs(pattern), strings.Contains(pattern, `\`):
		return errors.New("write it with slashes, from the directory of this file, as in apps/*")
	case strings.Contains(pattern, "**"):
		return errors.New("** is not supported; write one * for each level, as in hosts/*/*")
	}
	return err
}
