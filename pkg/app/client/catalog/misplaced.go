package catalog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file finds options that would be ignored. A new group without its selector goes to every node.

var (
	// setting is a word that begins a line, a comment or a section, and what follows it.
	setting = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(^|[#;\[]|//)[\s#;"'-]*((?:x\s)?[\w.-]+)["']?\s*([:={\]]|$|selector\b)`)
	})
	optionName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b(selector|parallel|timeout|settle)["']?\s*[:=]`)
	})
	// selectorComment is the options under any other name, or none.
	selectorComment = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(^|\s)[#;]+\s*([\w.-]*\s*:?\s*\{[^}]*)?\bselector["']?\s*:`)
	})
)

// resemblesOptions takes a key, or a word of a comment. The product's name alone counts only if sure is set.
func resemblesOptions(word string, sure bool) bool {
	word = strings.NewReplacer("-", "", "_", "", ".", "", " ", "").Replace(strings.ToLower(word))
	rest, isExtension := strings.CutPrefix(word, "x")
	isOtherProduct := rest == "coreos"
	counts := isExtension || sure
	return counts && !isOtherProduct && cli.Table{{Name: "corebox"}}.Nearest(rest) != ""
}

func looksLikeOptions(line string) bool {
	hasOption := optionName().MatchString(line)
	return slices.ContainsFunc(setting().FindAllStringSubmatch(line, -1), func(m []string) bool { return resemblesOptions(m[2], hasOption) })
}

// scanYAML returns the line of a key that resembles the options, or 0, and the texts of the files within a config.
func scanYAML(text []byte) (keyLine int, embedded string) {
	var top yaml.Node
	if yaml.Unmarshal(text, &top) != nil || len(top.Content) == 0 || top.Content[0].Kind != yaml.MappingNode {
		return 0, "" // it has another format, or its own parser reports that
	}
	var walk func(n *yaml.Node, isTop bool)
	walk = func(n *yaml.Node, isTop bool) {
		if n.Kind == yaml.ScalarNode {
			embedded += n.Value + "\n"
		}
		for i, child := range n.Content {
			if n.Kind != yaml.MappingNode || i%2 == 1 {
				walk(child, false)
				continue
			}
			isSelector := isTop && child.Value == "selector"
			if isSelector || resemblesOptions(child.Value, isTop) {
				keyLine = child.Line
			}
		}
	}
	walk(top.Content[0], true)
	return keyLine, embedded
}

// checkNoStrayOptions is for the formats that have their options in a comment. Unless the text may have that, it is stray too.
func checkNoStrayOptions(name string, text []byte, mayHaveComment bool) error {
	text = document.Normalize(text)
	stray, embedded := scanYAML(text)
	for i, line := range strings.Split(string(text), "\n") {
		isRead := mayHaveComment && optionsComment().MatchString(line)
		suspect := looksLikeOptions(line) || selectorComment().MatchString(line)
		if suspect && !isRead && !strings.Contains(embedded, strings.TrimSpace(line)) {
			stray = i + 1
			break
		}
	}
	if stray == 0 {
		return nil
	}
	const message = "this looks like the group's options, but would be ignored; " + optionsHint + ", not indented, in the config or in a Quadlet file"
	return fmt.Errorf("%s:%d: %w", name, stray, optionsError{stray, message})
}

// checkNoCommentedOptions is for a Compose project that has no selector.
func checkNoCommentedOptions(source []byte) error {
	lines := strings.Split(string(document.Normalize(source)), "\n")
	for i, line := range lines {
		_, comment, isComment := strings.Cut(line, "#")
		if !isComment || !looksLikeOptions("#"+comment) {
			continue
		}
		for _, next := range lines[i+1:] { // the rest of a mapping
			if !strings.HasPrefix(strings.TrimSpace(next), "#") {
				break
			}
			comment += next
		}
		if optionName().MatchString(comment) {
			return fmt.Errorf("the comment %.60q looks like the group's options, but would be ignored; in a Compose file x-corebox is a key, so remove the # or the comment", strings.TrimSpace(line))
		}
	}
	return nil
}
