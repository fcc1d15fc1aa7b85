package composefile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is for a project that moves in from another host. Its services keep the images that they run there.

func (r *reader) isOld(service string) bool {
	_, exists := r.request.Old[service]
	return exists
}

// pinFor is pin for an image that a service uses. A service without an old container shares the image of a service
// that has an old container.
func (p *pinner) pinFor(ctx context.Context, user types.ServiceConfig, written string) (project.Image, error) {
	for _, name := range append([]string{user.Name}, p.project.ServiceNames()...) {
		config := p.project.Services[name]
		if p.isOld(name) && api.GetImageNameOrDefault(config, p.project.Name) == written {
			return p.pinOld(ctx, config, written)
		}
	}
	return p.pinAgain(ctx, user, written)
}

// pinOld prefers the registry's copy, which the nodes get without the workstation.
func (p *pinner) pinOld(ctx context.Context, config types.ServiceConfig, written string) (project.Image, error) {
	old := p.request.Old[config.Name]
	key := written + " " + old.ImageID
	if known, exists := p.known[key]; exists {
		return known, nil
	}
	if config.Build == nil && !isSameName(written, old.Image) {
		return project.Image{}, fmt.Errorf("it runs the image %s on %s, and the file has %s; move in with the former, and change it afterwards", old.Image, old.Host, written)
	}
	if old.LacksImage {
		const format = "%s no longer has the image that its container was created from; recreate the container there with 'docker compose up -d --force-recreate %s'"
		return project.Image{}, fmt.Errorf(format, old.Host, config.Name)
	}
	imageConfig := &v1.Config{Env: old.Env, Volumes: map[string]struct{}{}}
	for _, volume := range old.Volumes {
		imageConfig.Volumes[volume] = struct{}{}
	}
	if pinned := p.inRegistry(ctx, written, old.Digests); pinned != "" {
		p.known[key] = withConfig(project.Image{Name: written, Pinned: pinned}, imageConfig)
		return p.known[key], nil
	}
	if config.Build == nil {
		p.warnf("no registry gives the image %s as %s has it, so the nodes get that host's copy, which no backup has", written, old.Host)
	}
	_, _ = fmt.Fprintf(p.docker.Err(), "getting the image of %s from %s\n", config.Name, old.Host) // it is only progress
	blobs, err := p.saveOld(ctx, old)
	if err != nil {
		return project.Image{}, fmt.Errorf("cannot get its image from %s: %w", old.Host, err)
	}
	p.known[key] = p.exported(written, blobs, imageConfig).MovedIn()
	return p.known[key], nil
}

func isSameName(a, b string) bool {
	first, unreadable := image.Parse(a)
	second, err := image.Parse(b)
	return unreadable == nil && err == nil && first.Name() == second.Name()
}

// inRegistry returns the pinned name of an image with any of the given digests, or "" if the registry of its name has no such image.
func (p *pinner) inRegistry(ctx context.Context, written string, digests []string) string {
	ref, err := image.Parse(written)
	if err != nil {
		return ""
	}
	repository := image.Full(ref.Context())
	for _, digest := range digests {
		exact, err := image.Parse(digest)
		if err != nil || image.Full(exact.Context()) != repository {
			continue
		}
		if _, err := p.digestOf(ctx, exact, resolveTimeout); err != nil {
			continue
		}
		return repository + "@" + exact.Identifier() // without the tag, which marks it as moved in
	}
	return ""
}

func (p *pinner) saveOld(ctx context.Context, old project.OldService) ([]project.Blob, error) {
	save, err := oldsite.Start(exec.CommandContext(ctx, old.Save[0], old.Save[1:]...))
	if err != nil {
		return nil, err
	}
	blobs, err := p.spoolImage(save)
	_, _ = io.Copy(io.Discard, save) // so that it exits
	return blobs, cmp.Or(save.Wait(), err)
}
