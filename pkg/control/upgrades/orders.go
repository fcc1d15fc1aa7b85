// Package upgrades has what the store knows of the upgrades of the operating system: what was ordered, how far each
// rollout has come, and where each node is. Every role may read that, so no text in it quotes a hook, a health check or a setting.
// It runs on the workstation and on the replicas. Package driver carries the orders out. See docs/adr/0255-a-release-is-a-rollout.md.
package upgrades

import (
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Release is the name of the order for the release that a workstation has handed over.
const Release = "release"

const channelPrefix = "channel-"

// ChannelName returns the name of the order for a version that nodes have from their channel.
func ChannelName(version string) string { return channelPrefix + version }

// IsChannel reports whether a name is a result of ChannelName.
func IsChannel(name string) bool { return strings.HasPrefix(name, channelPrefix) }

// Orders are all that was asked for. They have one key, so a node's turn can be conditional on all of it.
type Orders struct {
	Serial   int              `json:"serial"`   // counts the changes
	Strategy rollout.Strategy `json:"strategy"` // an operator's, which later releases inherit
	IsPaused bool             `json:"paused,omitempty"`
	Upgrades map[string]Order `json:"upgrades,omitempty"` // by name
	Declared Declaration      `json:"declared,omitzero"`
	// Waiting is the last release that was handed over and is not admitted. It is apart from Upgrades, so no driver acts on it.
	Waiting Order `json:"waiting,omitzero"`
	// WaitingSince is when the first of the releases began to wait that have done so without a break.
	WaitingSince time.Time     `json:"waitingSince,omitzero"`
	Unknown      codec.Unknown `json:",embed"`
}

// An Order asks for the rollout of one release.
type Order struct {
	// Attempt is the Serial at which the rollout last began. It tells its Course and its Records from those of an earlier one.
	Attempt  int              `json:"attempt"`
	Images   []Image          `json:"images"`
	Strategy rollout.Strategy `json:"strategy"`
	Terms
	// Canaries are those that a retry takes over from the attempt before it. They have to pass before any other node begins.
	Canaries []string `json:"canaries,omitempty"`
	GoesBack bool     `json:"rollback,omitempty"`
	// IsDeclared says that a commit has ordered the rollback, so a node goes back only to a version that is admitted.
	IsDeclared bool          `json:"declared,omitempty"`
	Author     string        `json:"author,omitempty"`
	Time       time.Time     `json:"time"`
	Signer     string        `json:"signer,omitempty"` // the ID of the credentials that have vouched for the bundles
	Unknown    codec.Unknown `json:",embed"`
}

// Terms are the options of one command, which the next command does not inherit.
type Terms struct {
	Nodes    []string         `json:"nodes,omitempty"` // none for all
	Selector rollout.Selector `json:"selector,omitempty"`
	Now      bool             `json:"now,omitempty"`    // outside the reboot windows too
	Retry    bool             `json:"retry,omitempty"`  // on nodes that have rejected the version
	Force    bool             `json:"force,omitempty"`  // without the permit, for one node
	Timeout  time.Duration    `json:"timeout"`          // for each node
	Commit   string           `json:"commit,omitempty"` // that the release was built from
}

// An Image is a release for one platform. One that comes from a channel has only its version.
type Image struct {
	Version       string            `json:"version"`
	Platform      manifest.Platform `json:"platform,omitempty"`
	RootHash      string            `json:"rootHash,omitempty"`
	IsDevelopment bool              `json:"development,omitempty"`
	Root          []byte            `json:"root,omitempty"`    // the TUF root that verifies the bundles, and no others
	Expires       time.Time         `json:"expires,omitzero"`  // when nodes stop accepting the bundles
	Bundles       []Bundle          `json:"bundles,omitempty"` // the whole release first
	Unknown       codec.Unknown     `json:",embed"`
}

// A Bundle is a file for `updatectl apply`.
type Bundle struct {
	Digest string `json:"digest"` // SHA-256
	Size   int64  `json:"size"`
	// From and FromRootHash name the release that a delta applies to. They are empty for the whole release.
	From         string `json:"from,omitempty"`
	FromRootHash string `json:"fromRootHash,omitempty"`
}

// OrdersReboots reports whether the nodes that follow a channel wait for their turns. With the default strategy the reboot lock is enough.
func (o Orders) OrdersReboots() bool {
	return o.IsPaused || o.Declared.Version != "" || !o.Strategy.Equal(rollout.Strategy{Parallel: o.Strategy.Parallel})
}

// Lasting returns what outlives the cluster's nodes and their releases: the strategy without its holds, a pause, and the declaration.
func (o Orders) Lasting() Orders {
	o.Strategy.Hold = nil
	return Orders{Strategy: o.Strategy, IsPaused: o.IsPaused, Declared: o.Declared}
}

// Selects reports whether a node is among those that the command has chosen.
func (t Terms) Selects(n registry.Node) bool {
	isNamed := len(t.Nodes) == 0 || slices.Contains(t.Nodes, n.Name)
	return isNamed && t.Selector.Matches(n.Facts())
}

// IsForOneNode reports whether the command has named one node. Who does that wants its reboot, whatever service it takes down.
func (t Terms) IsForOneNode() bool { return len(t.Nodes) == 1 }

// ImageFor returns the image for a node's platform, which has the same architecture and flavor.
func (o Order) ImageFor(platform manifest.Platform) (Image, bool) {
	return lists.Find(o.Images, func(image Image) bool {
		fits := image.Platform.Architecture() == platform.Architecture() && image.Platform.Flavor() == platform.Flavor()
		return image.Platform == "" || fits
	})
}

// Version returns the newest version of the images, which usually have the same.
func (o Order) Version() (newest string) {
	for _, image := range o.Images {
		if newest == "" || esp.CompareVersions(image.Version, newest) > 0 {
			newest = image.Version
		}
	}
	return newest
}

// Bundles returns those of all images.
func (o Order) Bundles() []Bundle {
	return lists.FlatMap(o.Images, func(image Image) []Bundle { return image.Bundles })
}

// IsOf reports whether an order is for the same release as some images, perhaps with other platforms.
func (o Order) IsOf(images []Image) bool {
	shared := 0
	for _, image := range images {
		own, found := o.ImageFor(image.Platform)
		if !found {
			continue
		}
		if own.Version != image.Version || own.RootHash != image.RootHash {
			return false
		}
		shared++
	}
	return shared > 0
}

// Forces reports whether a node may skip its permit. The operator has judged the cluster as it was then, so that ends soon.
func (o Order) Forces(now time.Time) bool { return o.Force && now.Sub(o.Time) < 10*time.Minute }
