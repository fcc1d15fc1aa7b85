// Package takeover is `nodectl install`: it replaces a server's system over SSH. See docs/adr/0161-install-over-ssh.md.
//
// A server is in one of three stages, and says which, so the workstation stores nothing and a command can be repeated:
//
//  1. Its old system runs. It gets our binary, in memory, which surveys it and starts the live system by kexec.
//  2. The live system runs, with the settings that are to be installed. Its timer reboots into the old system. The
//     ONLY way to a write is a login to this system that finds the agreed disk, and ends the timer first.
//  3. It is a node.
//
// Installation is the workstation's side, and is also in the client for macOS and Windows. Server is the
// other side, and its files have the tag !client.
package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// A Request is what the operator has asked for. All fields may be zero.
type Request struct {
	Disk, Name, Window string
	Wipe               []string // further disks to erase
	Subnet             netip.Prefix
	Image              string // the options that choose it
	Keys               []string
	Config, Network    []byte
}

// isRepeatedBy reports whether a later command asks for nothing else.
func (r Request) isRepeatedBy(later Request) bool {
	encode := func(r Request) string {
		text, _ := json.Marshal(r) // no field can fail
		return string(text)
	}
	// The live system has stored all but the subnet.
	return encode(later) == encode(r) || encode(later) == encode(Request{Subnet: r.Subnet})
}

// keepsNetwork reports whether the node is sure to get the network of the old system.
func (r Request) keepsNetwork() bool { return r.Network == nil && r.Config == nil }

// An Installation is one run of the command.
type Installation struct {
	Request
	Shell   Shell
	Host    string // for messages
	Replace bool   // the disks may hold corebox
	Command string // as it was typed, for whoever has to repeat it
	// Replicas are the join ports of the cluster, of which the server must reach one. A new cluster has none.
	Replicas []netip.AddrPort
	// Timeout is for each boot, and sets the live system's timer.
	Timeout time.Duration
	Slot    func(ctx context.Context, architecture string) (slotdir.Slot, error)
	// Fits, if set, refuses a server by its architecture, and the bytes of its boot disk and its memory.
	Fits func(architecture string, disk, memory uint64) error
	// Role says what a host with this name would become, or why it cannot.
	Role func(name string) (string, error)
	// Confirm returns an error unless the operator agrees. OfferWindow returns a reboot window, or "".
	Confirm     func(question string) error
	OfferWindow func() string
	Say         func(line string)
	// IsUnattended says that Confirm agrees without asking. That is no consent to the loss of an address or a route,
	// which shows only in the live system. AcceptsNetworkLoss is.
	IsUnattended, AcceptsNetworkLoss bool

	// Backups is the destination that the node is to be restored from, or "". The installation is refused unless that outlasts it.
	Backups string
	// Examine is needed with Backups. It can use the helper on the old system, and refuse BEFORE the operator is asked.
	// It returns the node's host name, and further repositories that have to outlast the installation.
	Examine func(old Login) (hostname string, repositories []string, err error)
	// DryRun makes Run end with ErrDryRun in the place of its first question.
	DryRun bool
}

// ErrDryRun says that the plan has been shown, and that nothing was changed.
var ErrDryRun = errors.New("this is a dry run")

// Run returns when the server is a node. isNew is false if it was one before.
func (i *Installation) Run(ctx context.Context) (node Login, isNew bool, err error) {
	login, err := i.logIn(ctx)
	if err != nil {
		return login, false, err
	}
	var o order
	switch login.stage {
	case installed:
		if i.Replace {
			return login, false, fmt.Errorf("it is the corebox node %q, which may hold applications and their data; nothing was changed. "+
				"A node allows no kexec: to erase it, run 'sudo nodectl reset' on it, or start the hoster's rescue system and repeat this command", login.Hostname)
		}
		if err := login.checkProvisioned(); err != nil {
			return login, false, err
		}
		return login, false, i.checkInstalled(ctx, login)
	case otherLive:
		return login, false, errors.New("it runs a live system from an ISO or the network; run 'sudo corebox install' on it")
	case live:
		o, err = i.resume(ctx, login)
	default:
		o, err = i.load(ctx, login)
		if err != nil {
			login.removeHelper(ctx)
			return login, false, fmt.Errorf("%w; nothing was changed", err)
		}
		login, err = i.startLive(ctx, login)
	}
	if err != nil {
		return login, false, err
	}
	if err := i.compareNetworks(ctx, login, o); err != nil {
		return login, false, err
	}
	if err := i.write(ctx, login); err != nil {
		return login, false, err
	}
	i.Say("rebooting into the installed system")
	if err := login.disconnectBy(ctx, "reboot"); err != nil {
		return login, false, err
	}
	timeout := i.Timeout
	if o.Mirror != "" {
		i.Say("it reboots once more, to mirror its disk")
		timeout *= 2
	}
	login, err = i.await(ctx, installed, timeout)
	if err != nil {
		return login, false, fmt.Errorf("corebox is installed, but %w; check at the hoster that it boots from that disk, and repeat this command", err)
	}
	return login, true, login.checkProvisioned()
}

// startLive changes no disk.
func (i *Installation) startLive(ctx context.Context, old Login) (Login, error) {
	i.Say("starting the live system")
	if err := old.disconnectBy(ctx, "kexec"); err != nil {
		return old, err
	}
	login, err := i.await(ctx, live, i.Timeout)
	if err != nil {
		return login, fmt.Errorf("nothing was erased, because %w. It reboots into its old system %v after the live system has started; if it hangs, reset it at the hoster. --network and --ssh-key give it other settings", err, i.Timeout)
	}
	return login, nil
}

// load returns what the operator has agreed to, once the server is ready to start the live system.
func (i *Installation) load(ctx context.Context, old Login) (o order, err error) {
	architecture, err := old.Architecture()
	if err != nil {
		return o, err
	}
	slot, err := i.Slot(ctx, string(architecture))
	if err != nil {
		return o, err
	}
	i.Say("preparing the live system of corebox " + slot.Version)
	image, err := buildImage(slot)
	if err != nil {
		return o, fmt.Errorf("cannot prepare the live system: %w", err)
	}
	if old.memory < image.memory {
		return o, fmt.Errorf("it has %d MiB of memory, and the live system needs %d; swap does not count", old.memory>>20, image.memory>>20)
	}
	if err := old.sendHelper(ctx, i.progress("the installer", image.helper)); err != nil {
		return o, err
	}
	q := query{Disks: append([]string{i.Disk}, i.Wipe...)}
	if i.keepsNetwork() {
		q.Replicas = i.Replicas
	}
	f, err := old.survey(ctx, q)
	if err != nil {
		return o, err
	}
	if f.NoKexec == "" && !f.IsComplete { // the plan would not know what it erases
		return o, errOldImage
	}
	o, err = i.plan(old, f, image.needs)
	if err == nil && i.Fits != nil {
		err = i.Fits(string(architecture), uint64(o.Disk.Size), uint64(old.memory))
	}
	if err != nil {
		return o, err
	}
	if i.Backups != "" {
		o.Hostname, err = i.checkBackups(old, func(repository string) error { return o.keeps(ctx, old, i.Host, repository) })
		if err != nil {
			return o, err
		}
	}
	o.Role, err = i.Role(o.Hostname)
	if err != nil {
		return o, err
	}
	if err := i.ask(old, f, o, slot); err != nil {
		return o, err
	}
	if o.Window == "" && o.Request.Config == nil {
		o.Window = i.OfferWindow()
	}
	header, _ := json.Marshal(boot{o, strings.Join(slot.CommandLine, " "), image.kernelSize, int64(len(image.data))}) // no field can fail
	_, err = old.helper(ctx, io.MultiReader(strings.NewReader(string(header)+"\n"), i.progress("the live system", image.data)), "load")
	return o, err
}

func (i *Installation) ask(old Login, f facts, o order, slot slotdir.Slot) error {
	i.Say("")
	i.show("host", fmt.Sprintf("%s, which is %s and runs %s", i.Host, old.Hostname, old.system))
	erased := lists.Map(o.erased(), func(d disk) string { return d.Path })
	for _, d := range o.erased() {
		i.show("erases", d.describe()...)
	}
	lost, left := o.describeWorkloads(f.Workloads, f.Disks)
	i.show("erases", lost...)
	for _, other := range o.spared(f.Disks) {
		i.show("other disk", other.describe()...)
	}
	i.show("unused", left...)
	i.show("installs", fmt.Sprintf("corebox %s as %s, %s", slot.Version, o.Hostname, o.Role))
	if o.Mirror != "" {
		i.show("mirror", fmt.Sprintf("%s and %s: each can boot the node, and has all of its data", o.Disk.Path, o.Mirror))
	}
	for _, m := range o.Mounts {
		i.show("mounts", m.String())
	}
	if i.Network == nil {
		i.show("network", f.Network.Summary...)
	}
	i.show("SSH", fmt.Sprintf("user %s on port %d, with the present host keys", NodeUser, o.Port))
	i.show("login keys", o.describeKeys()...)
	if i.writes(firewallFile) {
		i.show("firewall", "as the config says; deployed applications need its rule 'allow deployed'")
	} else {
		i.show("firewall", "open for SSH and the ports of deployed applications, and for the cluster once that needs it")
	}
	if slot.HasPublisher() {
		i.show("updates", "only from the channel of this image's publisher, and not from 'make upgrade'")
	}
	if i.Config != nil {
		i.show("config", "takes precedence over these settings, and may erase other disks")
	}
	i.show("will lack", o.Lacks...)
	for _, warning := range o.Warnings {
		i.show("warning", warning)
	}
	if slot.IsDevelopment() {
		i.show("warning", "this is a development image, whose console needs no login")
	}
	if i.DryRun {
		return ErrDryRun
	}
	i.Say("")
	i.Say("The server now restarts into a live system. Nothing is erased until that has been reached.")
	i.Say(fmt.Sprintf("Otherwise it returns to its old system after %v. A server that hangs needs the hoster's reset.", i.Timeout))
	return i.Confirm(fmt.Sprintf("Erase %s of %s?", strings.Join(erased, " and "), i.Host))
}

func (i *Installation) show(label string, lines ...string) {
	for _, line := range lines {
		i.Say(fmt.Sprintf("%-12s%s", label, line))
		label = ""
	}
}

// resume asks again, because it may be another operator who has begun.
func (i *Installation) resume(ctx context.Context, login Login) (order, error) {
	f, err := login.survey(ctx, query{})
	if err != nil {
		return order{}, err
	}
	o := f.Order
	role, err := i.Role(o.Hostname)
	if err != nil {
		return o, err
	}
	if role != o.Role || !o.Request.isRepeatedBy(i.Request) {
		return o, fmt.Errorf("an installation with other options has begun, to make it %s; repeat that command: %s", o.Role, o.Command)
	}
	i.Say(i.Host + " runs the live system of an installation that was interrupted")
	for _, d := range o.erased() {
		i.show("erases", d.describe()...)
	}
	i.show("installs", o.Hostname+", "+role)
	if i.DryRun {
		return o, ErrDryRun
	}
	return o, i.Confirm("Go on?")
}

// compareNetworks needs another consent if the live system lacks an address or a route that the old system had.
func (i *Installation) compareNetworks(ctx context.Context, login Login, o order) error {
	if len(o.Before.Addresses) == 0 {
		return nil
	}
	missing, err := login.compare(ctx)
	if err != nil {
		return fmt.Errorf("cannot compare its network with that of the old system: %w; repeat this command", err)
	}
	if len(missing) == 0 {
		return nil
	}
	for _, what := range missing {
		i.Say("warning: the old system had " + what + ", and the node will not")
	}
	if i.AcceptsNetworkLoss {
		return nil
	}
	if !i.IsUnattended && i.Confirm("Erase the old system all the same?") == nil {
		return nil
	}
	return fmt.Errorf("the node would lack %s; nothing was erased, and the server returns to its old system within %v. "+
		"Then give it other settings with --network, or repeat this command with --accept-network-loss", strings.Join(missing, ", "), o.Timeout)
}

func (i *Installation) write(ctx context.Context, login Login) error {
	i.Say("the live system has been reached; writing the disk, and reading it back")
	warnings, err := login.helper(ctx, nil, "write")
	for line := range strings.Lines(string(warnings)) {
		i.Say(strings.TrimSpace(line))
	}
	if isDisconnected(err) {
		return fmt.Errorf("%w; do not reset the server, and repeat this command", err)
	}
	return err
}

// progress reports each fifth of an upload.
func (i *Installation) progress(what string, data []byte) io.Reader {
	return &meter{data: data, report: func(percent int) {
		i.Say(fmt.Sprintf("sending %s: %d%% of %d MiB", what, percent, len(data)>>20))
	}}
}

type meter struct {
	data   []byte
	done   int
	report func(percent int)
}

func (m *meter) Read(p []byte) (int, error) {
	if m.done == len(m.data) {
		return 0, io.EOF
	}
	before := 5 * m.done / len(m.data)
	n := copy(p, m.data[m.done:])
	m.done += n
	if fifths := 5 * m.done / len(m.data); fifths > before {
		m.report(20 * fifths)
	}
	return n, nil
}
