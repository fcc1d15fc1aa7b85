package engine

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (e *Engine) RemoveImage(ctx context.Context, name string) error {
	if group := otherUser(e.Local, name); group != "" {
		return fmt.Errorf("the group %s needs it", group)
	}
	image, err := e.Engine.ImageInspect(ctx, name)
	if err != nil || slices.ContainsFunc(image.RepoTags, func(tag string) bool { return tag != name }) {
		return unlessGone(err)
	}
	_, err = e.Engine.ImageRemove(ctx, name, client.ImageRemoveOptions{PruneChildren: true})
	return err
}

// otherUser returns another group that has a definition with an image, or "". A deploy stores its definitions BEFORE it pulls
// their images, and records the images only when its trial begins.
func otherUser(own projectdir.Local, image string) string {
	isSame := func(other project.Image) bool { return spec.Image{Name: image}.Is(spec.Image{Name: other.Pinned}) }
	for _, l := range projectdir.Locals(own.Root) {
		entries, _ := os.ReadDir(l.DefinitionPath("")) // a group may have none
		for _, entry := range entries {
			s, err := l.Definition(entry.Name())
			if l != own && err == nil && slices.ContainsFunc(s.Images, isSame) {
				return l.Group
			}
		}
	}
	return ""
}
