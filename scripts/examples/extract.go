package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"path"
	"slices"
	"strings"
	"testing/fstest"

	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/ssh"
)

const standInKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ"

func standInCA(serial int) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(int64(serial)), IsCA: true, BasicConstraintsValid: true}
	der, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key) // the check refuses an empty one
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

type example struct {
	line int // of the opening fence
	text string
}

// examples returns the code blocks of a Markdown or AsciiDoc page that are Butane configs
// of the variants fcos and flatcar.
func examples(page string) []example {
	page = strings.ReplaceAll(page, "{butane-latest-stable-spec}", "1.7.0")
	lines := strings.Split(page, "\n")
	var found []example
	for i := 0; i < len(lines); i++ {
		indent, fence := opening(lines[i])
		if fence == "" {
			continue
		}
		start := i + 1
		var block []string
		for i++; i < len(lines) && strings.TrimRight(lines[i], " ") != indent+fence; i++ {
			block = append(block, strings.TrimPrefix(lines[i], indent))
		}
		if slices.ContainsFunc(block, namesVariant) {
			found = append(found, example{start, strings.Join(block, "\n") + "\n"})
		}
	}
	return found
}

// opening returns the indentation and the fence of a line that opens a code block.
func opening(line string) (indent, fence string) {
	text := strings.TrimSpace(line)
	indent = line[:len(line)-len(strings.TrimLeft(line, " "))]
	switch {
	case text == "----":
		return indent, text
	case strings.HasPrefix(text, "```") && !strings.Contains(strings.TrimLeft(text, "`"), "`"):
		return indent, text[:len(text)-len(strings.TrimLeft(text, "`"))]
	}
	return "", ""
}

func namesVariant(line string) bool {
	return strings.HasPrefix(line, "variant: fcos") || strings.HasPrefix(line, "variant: flatcar")
}

// isTemplate reports whether an example has a shell variable in a path, which its page tells
// the reader to replace. No system can use it as it stands.
func isTemplate(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
		return strings.HasPrefix(strings.TrimLeft(line, " -"), "path:") && strings.Contains(line, "$")
	})
}

// complete does what a reader has to do before an example can be used. It replaces the SSH
// keys that are abbreviated, and returns a stand-in for each local file.
func complete(text string) (string, fstest.MapFS) {
	c := completion{lines: strings.Split(text, "\n"), files: fstest.MapFS{}}
	var root yaml.Node
	if err := yaml.Unmarshal([]byte(text), &root); err == nil { // otherwise the check says so
		c.walk(&root, "")
	}
	return strings.Join(c.lines, "\n"), c.files
}

type completion struct {
	lines []string
	files fstest.MapFS
}

// walk visits a node. keys are those of the mappings above it, each with a dot in front.
func (c completion) walk(n *yaml.Node, keys string) {
	if n.Kind == yaml.ScalarNode {
		c.scalar(n, keys)
	}
	for i, child := range n.Content {
		if n.Kind != yaml.MappingNode {
			c.walk(child, keys)
		} else if i%2 == 1 {
			c.walk(child, keys+"."+n.Content[i-1].Value)
		}
	}
}

func (c completion) scalar(n *yaml.Node, keys string) {
	add := func(name, text string) {
		c.files[path.Join("/", name)[1:]] = &fstest.MapFile{Data: []byte(text + "\n"), Mode: 0o644}
	}
	unique := fmt.Sprint(n.Line) // Ignition refuses a list with two equal entries
	switch {
	case strings.HasSuffix(keys, ".ssh_authorized_keys"):
		if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(n.Value)); err != nil {
			c.lines[n.Line-1] = c.lines[n.Line-1][:n.Column-1] + standInKey + " " + unique
		}
	case strings.HasSuffix(keys, ".ssh_authorized_keys_local"):
		add(n.Value, standInKey+" "+unique)
	case keys == ".storage.trees.local":
		add(n.Value+"/etc/stand-in", "# "+unique)
	case strings.HasPrefix(keys, ".ignition.config.") && strings.HasSuffix(keys, ".local"):
		add(n.Value, `{"ignition": {"version": "3.3.0"}}`+strings.Repeat(" ", n.Line))
	case strings.HasSuffix(keys, ".certificate_authorities.local"):
		add(n.Value, standInCA(n.Line))
	case strings.HasSuffix(keys, ".local"), strings.HasSuffix(keys, ".contents_local"):
		add(n.Value, "# "+unique)
	}
}
