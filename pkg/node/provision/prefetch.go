//go:build !client

package provision

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/prestart"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const (
	secretFiles = "/run/corebox/secrets"
	// secretPatience is for a secret that was set, or earned by a label, together with the config.
	secretPatience = 20 * time.Second
)

// prefetch gets the images and the secrets of the services that changes will start, while the
// old ones still run. It does nothing if the changes only add services.
func (n *Node) prefetch(ctx context.Context, changes []change.Change) error {
	if n.project != "" {
		return nil
	}
	t, _ := n.transition(changes)
	steps := unitset.Switch(t) // without states, which a pull would outdate
	existed := func(name string) bool { return t.Before.Unit(name) != nil }
	if len(steps.Gone) == 0 && !slices.ContainsFunc(steps.Watched, existed) {
		return nil
	}
	after := n.services(changes)
	for _, name := range steps.Watched {
		if err := n.fetchNeeds(ctx, after.Needs(name), changes); err != nil {
			return fmt.Errorf("%s could not start, so nothing was stopped: %w", name, err)
		}
	}
	return nil
}

func (n *Node) fetchNeeds(ctx context.Context, needs prestart.Needs, changes []change.Change) error {
	for _, name := range needs.Secrets {
		if !poll(ctx, secretPatience, func() bool { return n.exists(path.Join(secretFiles, name)) }) {
			return fmt.Errorf("this node does not have the secret %s; 'sudo nodectl secret list' shows why", name)
		}
	}
	if !n.exists("/usr/bin/box") {
		return nil
	}
	for _, image := range needs.Images {
		err := n.fetchImage(ctx, image, changes)
		mayPassLater := slices.ContainsFunc(changes, affectsPulls) && ctx.Err() == nil
		if err != nil && !image.Optional && !mayPassLater {
			return err
		}
		n.warn(err)
	}
	return nil
}

// affectsPulls reports whether a pull that fails now may work once a change is in effect.
func affectsPulls(c change.Change) bool {
	settings := []string{"/etc/docker/", "/.docker/", "/etc/ssl/", "/etc/hosts", "/etc/resolv.conf", "/etc/systemd/network/", "/boxd.service.d/"}
	return slices.ContainsFunc(settings, func(part string) bool { return strings.Contains(c.Path, part) })
}

func (n *Node) fetchImage(ctx context.Context, image prestart.Image, changes []change.Change) error {
	if image.Pull != "always" {
		err := n.box(ctx, "image", "inspect", "--format", "{{.Id}}", "--", image.Name)
		if err == nil {
			return nil
		}
		if image.Pull == "never" {
			return fmt.Errorf("cannot find the image %s: %w", image.Name, err)
		}
	}
	pull := []string{"pull", "--quiet", "--platform=" + image.Platform, "--", image.Name}
	if image.AuthFile != "" {
		dir, err := n.stageCredentials(image.AuthFile, changes)
		defer func() { _ = os.RemoveAll(dir) }() // it is in memory
		if err != nil {
			return fmt.Errorf("cannot read the credentials for %s: %w", image.Name, err)
		}
		pull = append([]string{"--config", dir}, pull...)
	}
	if err := n.box(ctx, pull...); err != nil {
		return fmt.Errorf("cannot pull %s: %w", image.Name, err)
	}
	return nil
}

// stageCredentials returns a directory for box --config, with the content that a file is about to have.
func (n *Node) stageCredentials(file string, changes []change.Change) (string, error) {
	future := plan.Overlay{System: n.tree()}
	future.Add(changes)
	entry, err := future.Lookup(file)
	if err != nil {
		return "", err
	}
	if entry.Kind != change.File {
		entry.Data, _ = os.ReadFile(n.path(file)) // behind a symlink; without the file, the pull is anonymous
	}
	dir, err := os.MkdirTemp(n.path("/run"), "corebox-pull")
	if err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, "config.json"), entry.Data, 0o600)
}

// box is Run with a deadline, which a pull needs.
func (n *Node) box(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, n.path("/usr/bin/box"), append([]string{"--host", "unix://" + n.path("/run/docker.sock")}, args...)...)
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("it did not finish in time")
	case err != nil && len(output) > 0:
		return errors.New(string(bytes.TrimSpace(output)))
	}
	return err
}

// services returns the user's, as they are after some changes.
func (n *Node) services(changes []change.Change) prestart.Units {
	services := prestart.Units{}
	for _, u := range n.unitsAfter(changes).Configured() {
		if !u.IsOS && path.Ext(u.Name) == ".service" {
			services[u.Name] = u.Text
		}
	}
	return services
}
