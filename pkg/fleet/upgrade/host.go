package upgrade

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/textproto"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/pools"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// A Host is a node in no cluster, whose noded serves nothing. The command logs in with SSH, and does as root what noded would.
type Host struct{ Target openssh.Target }

// observeTimeout allows for a slow login, and bounds how long a connection to a node that has rebooted can hang.
const observeTimeout = 30 * time.Second

func (h Host) run(ctx context.Context, stdin io.Reader, script string, args ...string) ([]byte, error) {
	return h.Target.Output(ctx, stdin, openssh.AsRoot(append([]string{"sh", "-ec", script, "sh"}, args...)...)...)
}

// Caller implements Site.
func (Host) Caller() upgrades.Caller { return upgrades.Caller{IsOperator: true} }

// Nodes implements Site. It refuses a member of a cluster, whose reboots the cluster has to order.
func (h Host) Nodes(ctx context.Context) ([]registry.Entry, error) {
	output, err := h.run(ctx, nil, `if [ -e "$1" ]; then echo member; fi`, layout.StateFile)
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot log in to %s as root or with sudo: %w", h.Target, err)
	case len(output) > 0:
		return nil, fmt.Errorf("%s is in a cluster; run 'nodectl context add NAME %[1]s', and then this command without --host", h.Target)
	}
	return h.entries(), nil
}

func (h Host) entries() []registry.Entry {
	return []registry.Entry{{Node: registry.Node{Name: h.Target.Host}, Status: &registry.Status{}}}
}

// Observe implements Site.
func (h Host) Observe(ctx context.Context, _ registry.Node) (f driver.Facts, err error) {
	const script = `cat /proc/cmdline
if [ -e /etc/corebox/update-root.json ] || [ -e /usr/lib/corebox/update-root.json ]; then echo publisher; else echo; fi
curl -fs --unix-socket "$1" http://updated/v1/status || true`
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	output, err := h.run(ctx, nil, script, control.Socket)
	if err != nil {
		return f, err
	}
	commandLine, rest, _ := strings.Cut(string(output), "\n")
	publisher, status, _ := strings.Cut(rest, "\n")
	if json.Unmarshal([]byte(status), &f.Status) != nil {
		return f, nodeapi.Failure{Text: control.ErrNotRunning.Error(), Code: errcode.NoUpdater}.Err()
	}
	f.CommandLine, f.Publisher, f.SecureBoot = commandLine, publisher != "", slices.Contains(strings.Fields(commandLine), kargs.Signed)
	f.TakesOrders = true
	return f, nil
}

// Apply implements Site.
func (h Host) Apply(ctx context.Context, _ registry.Node, o nodeapi.UpgradeOrder, bundle io.Reader) error {
	const script = `umask 077; mkdir -p "$1"; printf %s "$2" >"$1/root.json"; cat >"$1/bundle"; sync`
	dir := path.Join(config.UploadsDir, rand.Text())
	if _, err := h.run(ctx, bundle, script, dir, string(o.Root)); err != nil {
		return err
	}
	command := control.Command{Verb: "apply", Bundle: dir + "/bundle", Root: dir + "/root.json"}
	if o.Now {
		command.Reboot = "now"
	}
	err := h.do(ctx, command)
	if nodeapi.HasResponded(err) {
		_, _ = h.run(ctx, nil, `rm -r "$1"`, dir) // the refusal matters more
	}
	return err
}

// Command implements Site.
func (h Host) Command(ctx context.Context, _ registry.Node, c nodeapi.UpdaterCommand) error {
	return h.do(ctx, control.Command{Verb: c.Verb, Reboot: "now"})
}

func (h Host) do(ctx context.Context, command control.Command) error {
	body, _ := json.Marshal(command) // no field can fail
	output, err := h.run(ctx, nil, `curl -sSi --unix-socket "$1" -d "$2" http://updated/v1/command`, control.Socket, string(body))
	if err != nil {
		return err
	}
	response := textproto.NewReader(bufio.NewReader(bytes.NewReader(output)))
	statusLine, _ := response.ReadLine()   // whatever is malformed is a refusal
	header, _ := response.ReadMIMEHeader() // likewise
	if slices.Contains(strings.Fields(statusLine), "200") {
		return nil
	}
	reason, _ := io.ReadAll(response.R) // from memory
	return nodeapi.Failure{Text: strings.TrimSpace(string(reason)), Code: errcode.Code(header.Get(errcode.Header))}.Err()
}

// Confirm implements Site.
func (h Host) Confirm(ctx context.Context, _ registry.Node) error {
	_, err := h.run(ctx, nil, `touch "$1"`, config.ConfirmedFile)
	return err
}

// Follow implements Site.
func (h Host) Follow(ctx context.Context, each func(driver.View)) {
	each(driver.View{Cluster: pools.Cluster{Nodes: h.entries()}})
	<-ctx.Done()
}

// Replicas implements Site.
func (Host) Replicas() Replicas { return nil }
