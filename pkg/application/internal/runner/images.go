package runner

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// imagesFile has the images of the last documents that the node has had, oldest first.
const imagesFile = "images.json"

// keptDocuments covers a group's history, and the revision that it would revert to.
const keptDocuments = 21

type documentImages struct {
	Document string   `json:"document"`
	Images   []string `json:"images"`
}

func readImages(l project.Local) (history []documentImages) {
	text, _ := os.ReadFile(l.Path(imagesFile)) // without it, no image is known to be a group's
	_ = json.Unmarshal(text, &history)
	return history
}

// withLatest moves a document to the end of a history, and adds images to it.
func withLatest(history []documentImages, latest documentImages) []documentImages {
	if at := slices.IndexFunc(history, func(d documentImages) bool { return d.Document == latest.Document }); at >= 0 {
		latest.Images = slices.Concat(latest.Images, history[at].Images)
		history = slices.Delete(history, at, at+1)
	}
	latest.Images = slices.Compact(slices.Sorted(slices.Values(latest.Images)))
	return append(history, latest)
}

// removeOldImages removes those that only forgotten revisions have used. One that cannot go yet is tried again later.
func (r *run) removeOldImages(ctx context.Context) {
	latest := documentImages{Document: r.document}
	for _, s := range r.services {
		for _, image := range s.Images {
			latest.Images = append(latest.Images, image.Pinned)
		}
	}
	history := withLatest(readImages(r.local), latest)
	old, kept := history[:max(0, len(history)-keptDocuments)], history[max(0, len(history)-keptDocuments):]
	inUse := slices.Clone(kept)
	for _, other := range project.Locals(r.Root) {
		if other != r.local {
			inUse = append(inUse, readImages(other)...)
		}
	}
	for i := range old {
		old[i].Images = slices.DeleteFunc(old[i].Images, func(name string) bool {
			isNeeded := slices.ContainsFunc(inUse, func(d documentImages) bool { return slices.Contains(d.Images, name) })
			return isNeeded || r.removeImage(ctx, name, inUse)
		})
	}
	history = slices.DeleteFunc(history, func(d documentImages) bool { return len(d.Images) == 0 })
	if err := writeIfChanged(r.local.Path(imagesFile), encode(history)); err != nil {
		r.warnf(r.local, "cannot record the images: %v", err)
	}
}

// removeImage reports whether the group is rid of an image. It leaves one that somebody has tagged, or that is in use under another name.
func (r *run) removeImage(ctx context.Context, name string, inUse []documentImages) bool {
	image, err := r.Docker.Client().ImageInspect(ctx, name)
	if err != nil {
		return errdefs.IsNotFound(err)
	}
	if slices.ContainsFunc(image.RepoTags, func(tag string) bool { return tag != name }) {
		return true
	}
	for _, d := range inUse {
		if slices.ContainsFunc(d.Images, func(other string) bool { return digestOf(other) == digestOf(name) }) {
			return true
		}
	}
	_, err = r.Docker.Client().ImageRemove(ctx, name, client.ImageRemoveOptions{PruneChildren: true}) // it refuses while a container has it
	return err == nil
}

// digestOf returns the whole name of a built image.
func digestOf(pinned string) string { return pinned[strings.LastIndex(pinned, "@")+1:] }
