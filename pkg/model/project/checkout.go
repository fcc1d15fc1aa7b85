package project

import (
	"path"
	"strings"
)

// A Checkout is a directory of configs, whose projects take variables from the cluster's secrets.
type Checkout struct {
	// Root is set if a replica reads a commit. No path may leave it, and the project gets no variable and no build from that host.
	Root string
	// IsBlind says that the secrets cannot be read. What they may have is then no fault, and goes to Loaded.Unknown.
	IsBlind bool
	// Secrets has the values of the cluster's secrets that VariablesSecret may name for the group.
	Secrets map[string][]byte
	// SOPSKeys has the age keys that decrypt its files, if any.
	SOPSKeys []byte
	// ByHand is what the last deploy by hand has had.
	ByHand HandInputs
}

// IsOnReplica takes nil for a project that is in no directory of configs.
func (c *Checkout) IsOnReplica() bool { return c != nil && c.Root != "" }

// HandInputs are the Variables, Files and Profiles of the Inputs of a deploy by hand. A commit falls back to them.
type HandInputs struct {
	Variables map[string]string `json:"variables,omitempty"`
	Files     map[string][]byte `json:"files,omitempty"`
	Profiles  []string          `json:"profiles,omitempty"`
}

// LastByHand returns what a commit falls back to after a deploy that had these inputs. What an earlier commit
// has had is no part of that, or a variable could never be removed in Git.
func (i Inputs) LastByHand() HandInputs {
	if i.ByHand != nil {
		return *i.ByHand
	}
	return HandInputs{Variables: i.Variables, Files: i.Files, Profiles: i.Profiles}
}

// VariablesSecret returns the name of the cluster's secret that continues a project's file of variables.
// For the group shop, that is shop.env for .env, and shop.db.env for db.env or db/.env.
func VariablesSecret(group, file string) string {
	words := strings.FieldsFunc(path.Clean(file), func(r rune) bool { return r == '/' || r == '.' })
	return group + "." + strings.Join(words, ".")
}
