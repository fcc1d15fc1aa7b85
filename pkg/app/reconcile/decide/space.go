package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// An imagePlanner removes the images of old documents. On a disk that is nearly full it keeps fewer of them, and noded
// then asks for a Recreate of each group.
type imagePlanner struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	ops        *operationList
	migrations *migrationGuard
}

// noteFailedImages marks the document that the node leaves for an earlier document. It comes BEFORE noteImages.
func (p *imagePlanner) noteFailedImages() {
	isReturning := slices.ContainsFunc(p.request.Services, func(s spec.Service) bool { return s.Limits.IsReturning })
	last := len(p.record.Images) - 1
	if (p.request.goesBack() || isReturning) && last >= 0 && p.record.Images[last].Document != p.request.Document {
		p.record.Images = slices.Clone(p.record.Images)
		p.record.Images[last].HasFailed = true
	}
}

// makeRoom keeps the images of the present document, and the images of the last good document that had other images. If that
// document's site was down at the end, the cause may have been elsewhere, so the last document whose site answered stays too.
func (p *imagePlanner) makeRoom() {
	if !p.facts.IsShortOfSpace || p.request.Purpose != spec.Recreate || p.request.Partial || len(p.migrations.running) > 0 {
		return
	}
	p.noteImages()
	last := len(p.record.Images) - 1
	earlier, kept := p.record.Images[:last], p.record.Images[last:]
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
	p.record.Images = slices.Concat(earlier, kept)
	p.ops.finish = append(p.ops.finish, p.forgetImages(len(kept)))
}

// noteImages moves the document to the end of the record's list of images, and adds the services' images to it.
func (p *imagePlanner) noteImages() {
	var names []string
	for _, s := range p.request.Services {
		for _, image := range s.Images {
			names = append(names, image.Pinned)
		}
	}
	var history []state.DocumentImages
	for _, d := range p.record.Images {
		if d.Document == p.request.Document {
			names = append(names, d.Images...)
		} else {
			history = append(history, d)
		}
	}
	slices.Sort(names)
	p.record.Images = append(history, state.DocumentImages{Document: p.request.Document, Images: slices.Compact(names)})
}

// forgetImages removes the images that neither the last documents nor other groups use.
func (p *imagePlanner) forgetImages(documents int) (op RemoveImages) {
	split := max(0, len(p.record.Images)-documents)
	old, kept := p.record.Images[:split], p.record.Images[split:]
	inUse := slices.Clip(kept)
	for _, n := range p.facts.Neighbours {
		if n.IsUnreadable {
			return op
		}
		inUse = append(inUse, n.Record.Images...)
	}
	isNeeded := func(name string) bool {
		isSame := func(other string) bool { return spec.Image{Name: name}.Is(spec.Image{Name: other}) }
		return slices.ContainsFunc(inUse, func(d state.DocumentImages) bool { return slices.ContainsFunc(d.Images, isSame) })
	}
	var pending []state.DocumentImages
	for _, d := range old {
		d.Images = state.Without(d.Images, isNeeded)
		if len(d.Images) > 0 {
			pending, op.Names = append(pending, d), append(op.Names, d.Images...)
		}
	}
	p.record.Images = append(pending, kept...)
	return op
}
