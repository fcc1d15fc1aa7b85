package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
)

// This file makes old images give way on a disk that is nearly full. noded then asks for a Recreate of each group.

// noteFailedImages marks the document that the node leaves for an earlier one. It comes BEFORE noteImages.
func (p *planner) noteFailedImages() {
	isReturning := slices.ContainsFunc(p.Services, func(s spec.Service) bool { return s.Limits.IsReturning })
	last := len(p.Record.Images) - 1
	if (p.goesBack() || isReturning) && last >= 0 && p.Record.Images[last].Document != p.Document {
		p.Record.Images = slices.Clone(p.Record.Images)
		p.Record.Images[last].HasFailed = true
	}
}

// makeRoom keeps the images of the present document, and those of the last good one that had others. If its site was down at
// the end, the cause may have been elsewhere, so the last one whose site answered stays too.
func (p *planner) makeRoom() {
	if !p.facts.IsShortOfSpace || p.Purpose != spec.Recreate || p.Partial || len(p.migrating) > 0 {
		return
	}
	p.noteImages()
	last := len(p.Record.Images) - 1
	earlier, kept := p.Record.Images[:last], p.Record.Images[last:]
	present := kept[0]
	isAnother := func(image string) bool { return !slices.Contains(present.Images, image) }
	for i, d := range slices.Backward(earlier) {
		if d.HasFailed || !slices.ContainsFunc(d.Images, isAnother) || d.WasDown && len(kept) > 1 {
			continue
		}
		earlier, kept = slices.Concat(earlier[:i], earlier[i+1:]), slices.Concat([]state.DocumentImages{d}, kept)
		if !d.WasDown {
			break
		}
	}
	p.Record.Images = slices.Concat(earlier, kept)
	p.Finish = append(p.Finish, p.forgetImages(len(kept)))
}
