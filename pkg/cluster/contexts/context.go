// Package contexts stores the clusters that a user works with, and connects to them, for nodectl,
// kvctl and appctl. A context is a directory of credentials, with the addresses at which this host
// reaches the cluster. Any one of them leads to all nodes, through pkg/cluster/relay.
// See docs/adr/0156-contexts.md.
package contexts

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Default is the name for no context: commands use the node that they run on.
const Default = "default"

// The environment variables that select a cluster.
const (
	NameVariable = "NODECTL_CONTEXT"
	DirVariable  = "NODECTL_CREDENTIALS"
)

const maxAddresses = 16

// A Context is a way to a cluster. The zero value stands for the node that the process runs on.
type Context struct {
	Name string `json:"name"` // empty for a plain directory of credentials
	Dir  string `json:"dir"`
	// Addresses are ssh:// URLs, and HOST[:PORT] of nodes. Without any, the credentials' endpoints are used.
	Addresses []string `json:"addresses"`
}

// String names the cluster for people.
func (c Context) String() string {
	if c.Dir == "" {
		return "this node's"
	}
	return fmt.Sprintf("%s (%s)", cmp.Or(c.Name, c.Dir), strings.Join(c.Entries(), ", "))
}

// Entries returns the addresses or, without any, the hosts of the credentials' endpoints.
func (c Context) Entries() (entries []string) {
	if len(c.Addresses) > 0 {
		return c.Addresses
	}
	text, _ := os.ReadFile(filepath.Join(c.Dir, "endpoints")) // Connect reports it
	for endpoint := range strings.FieldsSeq(string(text)) {
		if host, _, err := net.SplitHostPort(strings.TrimPrefix(endpoint, "https://")); err == nil {
			entries = append(entries, host)
		}
	}
	return entries
}

// CheckName refuses a name that a new context cannot have.
func CheckName(name string) error {
	if name == Default {
		return fmt.Errorf("the name %s stands for no context; choose another", Default)
	}
	return registry.CheckName(name)
}

// Select returns the context with a name, or the credentials in dir. If both are empty, the
// environment decides, and then the current context.
func Select(name, dir string) (Context, error) {
	if name != "" && dir != "" {
		return Context{}, fmt.Errorf("cannot use both the context %s and --credentials", name)
	}
	if name == "" && dir == "" {
		name, dir = os.Getenv(NameVariable), os.Getenv(DirVariable)
	}
	switch {
	case name != "" && dir != "":
		return Context{}, fmt.Errorf("both %s and %s are set; unset one, or give --context", NameVariable, DirVariable)
	case dir != "":
		return Context{Dir: dir}, nil
	case name == Default:
		return Context{}, nil
	}
	store, err := UserStore()
	if err != nil && name == "" { // a service has no home directory
		return Context{}, nil
	}
	if err != nil {
		return Context{}, err
	}
	if name == "" {
		name, err = store.Current()
	}
	if errors.Is(err, os.ErrPermission) && !store.isReadable() { // $HOME is another user's
		return Context{}, nil
	}
	if err != nil || name == "" {
		return Context{}, err
	}
	return store.Get(name)
}

// An address is a node's sshd, or else its relay.
type address struct {
	openssh.Target
	isSSH bool
}

func parseAddresses(texts []string) ([]address, error) {
	if len(texts) > maxAddresses {
		return nil, fmt.Errorf("a context has at most %d addresses", maxAddresses)
	}
	var all []address
	for _, text := range texts {
		target, err := openssh.Parse(text)
		if err != nil {
			return nil, err
		}
		all = append(all, address{target, target.User != "" || strings.HasPrefix(text, "ssh://")})
	}
	return all, nil
}

func (a address) String() string {
	if a.isSSH {
		return a.Target.String()
	}
	return net.JoinHostPort(a.Host, cmp.Or(a.Port, strconv.Itoa(layout.InspectPort)))
}

// login gives up sooner on a host that is down if there is another to try.
func (a address) login(isLast bool) openssh.Target {
	timeout := "ConnectTimeout=5"
	if isLast {
		timeout = "ConnectTimeout=30"
	}
	a.Options = slices.Concat(a.Options, []string{"-o", timeout})
	return a.Target
}
