package agent

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A repository may lack the extensions of a release that it has pruned. A new node from such an image
// updates FIRST: while updateFirstMark exists, runcmd.service is skipped, and the updater has no reboot
// window. The mark ends with the boot, so the commands run at the next one even if the update fails.
const (
	updateFirstMark = "run/corebox/extensions-need-update"
	firstBootFlag   = "run/systemd/first-boot"
)

func (x Extensions) exists(name string) bool {
	_, err := os.Stat(x.path(name))
	return err == nil
}

// canUpdateFirst reports whether this is a new node of a pruned release that will update by itself.
func (x Extensions) canUpdateFirst(ctx context.Context) bool {
	c, err := config.Load(x.Root)
	updatesItself := err == nil && c.Automatic && c.Pin == "" && c.Strategy != config.Off
	if !updatesItself || !x.exists(firstBootFlag) || x.exists(live.Dir) {
		return false
	}
	root, err := os.ReadFile(c.TrustedRoot)
	if err != nil {
		return false
	}
	node := x.node()
	node.config = c
	repository, err := tufclient.New(tufclient.Config{URLs: c.Repositories, Root: root, HTTP: node.client()}) // the stored metadata is the daemon's
	if err != nil {
		return false
	}
	defer func() { _ = repository.Close() }()
	m, err := repository.Manifest(ctx)
	running := x.version()
	return err == nil && slices.ContainsFunc(m.Pruned, func(p manifest.Pruned) bool { return p.Version == running })
}

// version returns "" if the root does not tell.
func (x Extensions) version() string {
	text, _ := os.ReadFile(x.path("usr/lib/os-release"))
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, "VERSION_ID="); ok {
			return strings.Trim(value, "\"\n")
		}
	}
	return ""
}

// resumeFirstBoot is for a node that has got its extensions without an update after all.
func (x Extensions) resumeFirstBoot() {
	if os.Remove(x.path(updateFirstMark)) == nil {
		_ = x.Systemctl("--no-block", "start", "runcmd.service") // fails if the config has no commands
	}
}
