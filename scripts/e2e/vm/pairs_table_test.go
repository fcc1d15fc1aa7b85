package vm_test

import (
	"cmp"
	"slices"
	"testing"
)

// A feature is something that a node has or lacks.
type feature string

const (
	withBIOS       feature = "BIOS"
	withSecureBoot feature = "Secure Boot"
	withEncryption feature = "encryption"
	withFirewall   feature = "firewall"
	withExtension  feature = "extension"
	withDataDisk   feature = "data disk"
	withCluster    feature = "cluster"
	withArguments  feature = "kernel arguments"
)

var allFeatures = []feature{withBIOS, withSecureBoot, withEncryption, withFirewall, withExtension, withDataDisk, withCluster, withArguments}

// An event is something that happens to a node.
type event string

const (
	anUpdate      event = "update"
	aFallback     event = "fallback"
	aPowerCut     event = "power cut"
	aKeyRotation  event = "key rotation"
	aRescueBoot   event = "rescue boot"
	aWrongClock   event = "clock years off"
	aNewAddress   event = "new DHCP address"
	noMemory      event = "exhausted memory"
	noInodes      event = "exhausted inodes"
	noSpace       event = "exhausted disk"
	otherHogs     event = "other hogs"
	aFlush        event = "flushed ruleset"
	aLostLink     event = "lost link"
	aConfinedLoad event = "confined workloads"
	aRetiredKey   event = "retired db key"
)

// pairedEvents have to meet every feature. The others need only one node.
var pairedEvents = []event{anUpdate, aFallback, aPowerCut, aKeyRotation, aRescueBoot, aWrongClock, aNewAddress, noMemory, noInodes, noSpace}

// carriedBy has the events that share the boot of another one, because boots are slow.
var carriedBy = map[event]event{aNewAddress: aPowerCut}

// A scenario is one node of TestPairs, and what happens to it, in order.
type scenario struct {
	name     string
	features []feature
	events   []event
}

var scenarios = []scenario{
	{
		"BIOS", []feature{withBIOS, withFirewall, withExtension, withDataDisk, withCluster, withArguments},
		[]event{
			aKeyRotation, anUpdate, aFallback, aPowerCut, aWrongClock, aRescueBoot,
			aConfinedLoad, aFlush, aLostLink, noMemory, otherHogs, noSpace, noInodes,
		},
	},
	{
		"secure", []feature{withSecureBoot, withEncryption, withFirewall, withExtension, withDataDisk, withCluster},
		// The db key can be retired only when an update and a fallback have filled both slots.
		[]event{aKeyRotation, anUpdate, aFallback, aRetiredKey, aPowerCut, aWrongClock, aRescueBoot, noMemory, noSpace, noInodes},
	},
}

func TestScenariosCoverAllPairs(t *testing.T) {
	for _, f := range allFeatures {
		for _, e := range pairedEvents {
			covers := func(s scenario) bool {
				return slices.Contains(s.features, f) && slices.Contains(s.events, cmp.Or(carriedBy[e], e))
			}
			if !slices.ContainsFunc(scenarios, covers) {
				t.Errorf("no node of TestPairs has the feature %q and the event %q", f, e)
			}
		}
	}
}
