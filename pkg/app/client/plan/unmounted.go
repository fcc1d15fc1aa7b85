package plan

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// This file is about the data that a service has in its container, and in no mount.

// risksOfDiscards finds the containers that go with such data. Only their nodes see it.
func risksOfDiscards(f Facts) (all []Risk) {
	for _, line := range f.Lines {
		if line.Step != nil && len(line.Step.Discards) > 0 {
			paths := strings.Join(line.Step.Discards, ", ")
			all = append(all, Risk{Kind: DataDiscarded, Service: line.Service, Object: paths, Detail: line.Node, IsRename: f.Now.Name != f.Wanted.Name})
		}
	}
	return all
}

func (r Risk) textOfDiscard(words advice.Words, application string) string {
	loss := fmt.Sprintf("service %s starts without %s, which its container on %s has in no mount; ", r.Service, r.Object, r.Detail)
	if r.IsRename {
		return loss + "to keep that, mount an empty volume at its directory, and run 'appctl deploy' before the rename; otherwise it becomes a leftover of the old name"
	}
	const format = "to keep that, mount an empty volume at its directory, and %s copies the files into it; " +
		"to do without it, list it in x-corebox.disposable; otherwise it becomes a leftover, which %s puts into a volume"
	return loss + fmt.Sprintf(format, words.OfAppctl().Quote("deploy", application), words.Quote("salvage", application, r.Service))
}

// WhyDataIsAtStake returns why the nodes' steps need a person even if the application has no volume, or "". Everybody may read it.
func (f Facts) WhyDataIsAtStake() string {
	risks := risksOfDiscards(f)
	if len(risks) == 0 {
		return ""
	}
	return "service " + risks[0].Service + " has data in no mount, which its new container would lack; a deploy with --pull shows the way on"
}
