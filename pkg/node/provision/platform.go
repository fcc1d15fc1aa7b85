//go:build !client

package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

var errNetwork = errors.New("the network cannot be set up as described, so the cards use DHCP and the config was not applied")

// cards returns the node's network cards, or nil if they are not known.
func (n *Node) cards() network.Cards {
	if n.listCards == nil {
		return nil
	}
	cards, err := n.listCards()
	n.warn(err)
	return cards
}

// platformNetwork brings up the network that the source describes, BEFORE anything of the
// config is downloaded. It is no part of the config, so `config apply` leaves it alone.
func (b *boot) platformNetwork(ctx context.Context, data source.Data) error {
	files, err := b.networkFiles(ctx, data)
	if err != nil {
		return err
	}
	changes, err := b.networkChanges(files)
	if err != nil {
		return err
	}
	b.network = files
	earlier := b.changes
	if err := b.commit(changes); err != nil {
		return err
	}
	b.changes = earlier // these are activated now
	b.warn(b.activateInBoot(changes))
	return nil
}

// networkFiles translates the network that the source describes, once its cards are there.
func (b *boot) networkFiles(ctx context.Context, data source.Data) (files []network.File, err error) {
	described := data.Network(&b.report)
	if described != nil && !b.report.Failed() {
		var cards network.Cards
		poll(ctx, cardWait, func() bool {
			var absent document.Report
			cards = b.cards()
			described.Files(platformPrefix, cards, &absent)
			return !absent.Failed()
		})
		files = described.Files(platformPrefix, cards, &b.report)
	}
	if b.report.Failed() {
		return nil, errNetwork
	}
	if described != nil {
		b.staticAddresses = described.Addresses()
	}
	return files, nil
}

// networkChanges also removes the files of an earlier first boot that failed.
func (n *Node) networkChanges(files []network.File) (changes []change.Change, err error) {
	wanted := map[string]change.Entry{}
	for _, name := range glob(n.Host.Root, network.Dir[1:]+platformPrefix+"*", network.Dir[1:]+"*.d/"+platformPrefix+"*") {
		if !strings.HasSuffix(name, ".d") {
			wanted[name] = change.Entry{}
		}
	}
	for _, f := range files {
		name := network.Dir + f.Name
		wanted[name] = change.NewFile(0o644, f.Text)
		for dir := path.Dir(name); !n.exists(dir); dir = path.Dir(dir) {
			wanted[dir] = change.Entry{Kind: change.Directory, Mode: 0o755}
		}
	}
	for name, entry := range wanted {
		old, err := n.tree().Lookup(name)
		if err != nil {
			return nil, err
		}
		if !old.Equal(entry) {
			changes = append(changes, change.Change{Path: name, Old: old, New: entry})
		}
	}
	slices.SortFunc(changes, func(a, b change.Change) int { return strings.Compare(a.Path, b.Path) }) // parents first
	return changes, nil
}

// tellPlatform reports how provisioning has ended, also if that has used up its time.
func (b *boot) tellPlatform(ctx context.Context, failure error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	b.warn(b.Host.Report(ctx, b.withFirstProblem(failure)))
}

// withFirstProblem adds the config's first error to a failure, which may be nil.
func (b *boot) withFirstProblem(failure error) error {
	if problems := b.report.Errors(); failure != nil && len(problems) > 0 {
		return fmt.Errorf("%w: %s", failure, problems[0])
	}
	return failure
}

// document joins the source's user data and vendor data. If vendor data would get a valid config
// refused, only its SSH keys are used: the owner may have no way to change it.
func (b *boot) document(data source.Data) Document {
	if len(bytes.TrimSpace(data.Vendor)) == 0 {
		return Document{Name: data.Name, Text: data.Config}
	}
	with := func(vendor []byte) Document {
		return Document{Name: path.Dir(data.Name), Text: config.WithVendorData(data.Config, vendor)}
	}
	both := with(data.Vendor)
	if config.IsNative(data.Vendor) || looksNative(data.Vendor) { // the owner's: no provider writes that
		return both
	}
	_, problems := b.planOffline(both)
	if len(problems) == 0 {
		return both
	}
	for _, smaller := range []Document{with(onlyLogins(data.Vendor)), with([]byte("#cloud-config"))} {
		if _, remaining := b.planOffline(smaller); len(remaining) > 0 {
			continue
		}
		for _, p := range problems {
			b.logf("warning: the vendor data is left out, but for its SSH keys: %s", p)
		}
		return smaller
	}
	return both
}

// planOffline tells what a config would write, without its remote content.
func (n *Node) planOffline(d Document) (plan.Record, []document.Problem) {
	var report document.Report
	p := plan.Make(config.Load(d.Name, d.Text, config.Options{}, &report), plan.Node{System: system{n.tree()}}, &report)
	return p.Record, report.Errors()
}

// onlyLogins returns a config with the accounts and keys of another, as after a refusal.
func onlyLogins(text []byte) []byte {
	var kept types.Config
	kept.Ignition.Version = types.MaxVersion.String()
	for _, login := range admissible(loadOffline(text)) {
		kept.Passwd.Users = append(kept.Passwd.Users, forms(login)[0])
	}
	text, _ = json.Marshal(kept) // strings and numbers always marshal
	return text
}
