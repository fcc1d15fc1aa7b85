package composefile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// build is `docker compose build`. It is done each time, so that a revision has the present source.
func (p *pinner) build(ctx context.Context) error {
	var services []string
	for _, name := range p.project.ServiceNames() {
		isKept, err := p.keepBuilt(p.project.Services[name])
		if err != nil {
			return err
		}
		if !isKept && p.isBuilt(ctx, p.project.Services[name]) {
			services = append(services, name)
		}
	}
	if len(services) == 0 {
		return nil
	}
	if p.request.Checkout.IsOnReplica() {
		const format = "cannot build %s, because the cluster builds no images from a repository; publish the image, and name it with 'image' and 'pull_policy: missing'"
		return fmt.Errorf(format, strings.Join(services, ", "))
	}
	if _, err := p.docker.Client().Ping(ctx, client.PingOptions{}); err != nil {
		return fmt.Errorf("cannot build %s without an engine; start one, or give --build-on NODE: %w%s", strings.Join(services, ", "), err, p.offerPublished(services))
	}
	if err := p.compose.Build(ctx, p.project, api.BuildOptions{Services: services, Progress: "plain", Out: p.docker.Err()}); err != nil {
		return fmt.Errorf("cannot build the images: %w%s", err, p.offerPublished(services))
	}
	for _, service := range services {
		name := api.GetImageNameOrDefault(p.project.Services[service], p.project.Name)
		exported, err := p.export(ctx, name)
		if err != nil {
			return err
		}
		p.known[name], p.built = exported, append(p.built, name)
	}
	return nil
}

// keepBuilt gives a service that lacks its source the image that was built for it, and reports whether it has.
func (p *pinner) keepBuilt(c types.ServiceConfig) (bool, error) {
	name := api.GetImageNameOrDefault(c, p.project.Name)
	earlier, exists := p.earlierImage(c.Name, name)
	wasBuilt := exists && len(earlier.Blobs) > 0 && !earlier.HasMovedIn()
	hasNoSource := lacksSource(c) || c.Build != nil && p.request.BuildsNothing
	if !wasBuilt || !hasNoSource || mayPull(c) && p.request.Pull || p.isOld(c.Name) {
		return false, nil
	}
	before, isRecorded := p.request.Builds[c.Name]
	if isRecorded && before != p.buildHash(c.Name) {
		return false, fmt.Errorf("service %s: its section build has changed, and its Dockerfile does not exist; put its source into %s, or undo that change", c.Name, c.Build.Context)
	}
	p.warnf("service %s keeps the image that was built for it, because its Dockerfile does not exist", c.Name)
	p.known[name], p.built = earlier, append(p.built, name)
	return true, nil
}

// isBuilt decides between a service's source and its published image, and warns if the file suggests the other.
func (p *pinner) isBuilt(ctx context.Context, c types.ServiceConfig) bool {
	if c.Build == nil || p.isOld(c.Name) {
		return false
	}
	earlier := p.request.Earlier[c.Name]
	hasSameName := earlier.Name == api.GetImageNameOrDefault(c, p.project.Name)
	wasPulled := hasSameName && len(earlier.Blobs) == 0
	hasMovedIn := hasSameName && earlier.HasMovedIn()
	switch {
	case lacksSource(c) && hasMovedIn:
		p.warnf("service %s is not built, because its Dockerfile does not exist", c.Name)
		return false
	case !mayPull(c):
		return true
	case lacksSource(c): // many projects publish the file that they develop with
		p.warnf("service %s is not built, because its Dockerfile does not exist; it gets the image %s", c.Name, c.Image)
		return false
	case c.PullPolicy == "" && hasMovedIn && wasPulled:
		p.warnf("service %s is not built, because it has moved in with the published image %s; 'pull_policy: build' builds it", c.Name, c.Image)
		return false
	case c.PullPolicy == "":
		return true
	case wasPulled, hasMovedIn && p.keepsMovedIn(c):
		return false
	}
	if err := p.findPublished(ctx, c.Image); err != nil {
		p.warnf("service %s is built, because its image cannot be pulled: %v", c.Name, err)
		return true
	}
	if p.staysBuilt(c.Name) {
		p.warnf("service %s is built, as it has been so far; %s takes the published image %s, and 'pull_policy: build' ends this warning", c.Name, pullCommand, c.Image)
		return true
	}
	return false
}

// staysBuilt reports whether a service has an image of the owner's own making, and the owner has not asked for the published one.
func (p *pinner) staysBuilt(service string) bool {
	earlier := p.request.Earlier[service]
	return len(earlier.Blobs) > 0 && !earlier.HasMovedIn() && !p.request.Pull
}

func (p *pinner) findPublished(ctx context.Context, written string) error {
	ref, err := image.Parse(written)
	if err != nil {
		return err
	}
	_, err = p.digestOf(ctx, ref, resolveTimeout)
	return err
}

// offerPublished continues the error of a build with the ways to do without it.
func (p *pinner) offerPublished(services []string) (text string) {
	for _, name := range services {
		c := p.project.Services[name]
		var steps []string
		if c.PullPolicy == "" {
			steps = append(steps, "give it 'pull_policy: missing'")
		}
		if p.staysBuilt(name) {
			steps = append(steps, "run "+pullCommand)
		}
		if mayPull(c) && len(steps) > 0 {
			text += fmt.Sprintf("; if %s is published, service %s can run that image: %s", c.Image, name, strings.Join(steps, ", and "))
		}
	}
	return text
}

// mayPull reports whether a service names an image, and its pull_policy allows a registry.
func mayPull(c types.ServiceConfig) bool {
	return c.Image != "" && c.PullPolicy != types.PullPolicyBuild && c.PullPolicy != types.PullPolicyNever
}

// lacksSource reports whether a service has `build`, and came without its Dockerfile.
func lacksSource(c types.ServiceConfig) bool {
	isLocal := c.Build != nil && filepath.IsAbs(c.Build.Context) && c.Build.DockerfileInline == ""
	if !isLocal {
		return false
	}
	file := c.Build.Dockerfile
	if !filepath.IsAbs(file) {
		file = filepath.Join(c.Build.Context, file)
	}
	_, err := os.Stat(file)
	_, lowerErr := os.Stat(filepath.Join(filepath.Dir(file), "dockerfile")) // which the builder also takes
	return errors.Is(err, fs.ErrNotExist) && lowerErr != nil
}
