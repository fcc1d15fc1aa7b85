//go:build !client

package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/internal/bootmirror"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	// targetWait is how long a disk that suits the rule may take to appear.
	targetWait = 30 * time.Second
	// targetQuiet is how long the disks must stay the same before one is chosen. Controllers go on
	// scanning after udev has settled, and a late disk may be the one that holds corebox.
	targetQuiet = 3 * time.Second
	// reportLimit is how long a boot server may take to accept the report.
	reportLimit = 2 * time.Minute

	installFailedCheck = "/run/corebox/health.d/05-installation"
)

// installRule returns the disk rule of a live boot that is to install, or "".
func (n *Node) installRule() string {
	if !n.exists(live.Dir) {
		return ""
	}
	return n.Host.Parameter(live.InstallParameter)
}

// An installation is an unattended one under way.
type installation struct {
	*boot
	disk    installer.Disk
	present bool // an earlier boot has installed
	// data returns what the config's source provides. It asks only once.
	data func() (source.Data, error)
}

// install takes the place of provisioning. The config is for the new disk: it may hold a token for
// one use, so the live node takes only its SSH keys, and only if it has to stay up.
func (b *boot) install(ctx context.Context, rule string) error {
	i := installation{boot: b, data: sync.OnceValues(func() (source.Data, error) { return b.find(ctx) })}
	failure := b.withFirstProblem(i.write(ctx, rule))
	if failure != nil {
		_, _ = i.data() // for stayUp: a boot server withdraws the config once it has the report
	}
	i.tellServer(ctx, failure)
	if failure != nil {
		stayed := i.stayUp(ctx, "The unattended installation has failed: "+failure.Error())
		return errors.Join(fmt.Errorf("cannot install: %w", failure), stayed, i.failHealth(installFailedCheck))
	}
	err := errors.New("a BIOS cannot be told to boot it")
	if installer.HasUEFI() {
		err = installer.BootFirst(i.disk.Path)
	}
	if err != nil && i.present { // a reboot would lead here again
		text := fmt.Sprintf("corebox is installed on %s already, but %v. Put that disk first in the boot order", i.disk.Path, err)
		b.logf("%s", text)
		return i.stayUp(ctx, text)
	}
	if err != nil && installer.HasUEFI() {
		b.warn(err)
	}
	b.logf("corebox is installed on %s; rebooting", i.disk.Path)
	b.rebooting = true
	return b.shutDown("reboot.target")
}

func (i *installation) write(ctx context.Context, text string) error {
	rule, err := installer.ParseRule(text)
	if err != nil {
		return err
	}
	if err := i.choose(ctx, rule); err != nil {
		return err
	}
	if i.present {
		i.logf("not installing again: found %v", i.disk)
		return nil
	}
	data, err := i.data()
	if err != nil {
		return err
	}
	if data.Name == "" {
		i.logf("warning: no config was found, so nobody can log in to the new node unless it gets one from another source")
	}
	if err := i.check(data); err != nil {
		return err
	}
	i.logf("installing to %v", i.disk)
	return rule.Install(i.disk, data, func(text string) { i.logf("%s", text) })
}

// choose waits for the disks.
func (i *installation) choose(ctx context.Context, rule installer.Rule) error {
	i.settle()
	_, err := source.EnableIDE("/sys")
	i.warn(err)
	var earlier []installer.Disk
	for start := time.Now(); ; {
		found, err := rule.Survey()
		if err != nil {
			return err
		}
		i.disk, i.present, err = rule.Choose(found)
		decided := err == nil && installer.Settled(i.disk, i.present, earlier, found)
		if decided || time.Since(start) > targetWait {
			return err
		}
		earlier = found
		if !clock.Sleep(ctx, targetQuiet) {
			return ctx.Err()
		}
	}
}

// check refuses a config that the new node would refuse, before a disk is touched.
func (i *installation) check(data source.Data) error {
	d := i.document(data)
	if strings.TrimSpace(string(d.Text)) == "" {
		return nil
	}
	c := config.Load(d.Name, d.Text, config.Options{}, &i.report)
	disks.Check(c, &i.report)
	plan.Make(c, plan.Node{System: system{i.tree()}}, &i.report)
	if c.Mirror != nil {
		_ = i.refuseMirror(c, bootmirror.CheckInstallation(i.disk.Path, *c.Mirror)) // it goes to the report
	}
	if i.report.Failed() {
		return ErrRefused
	}
	return nil
}

// tellServer posts the outcome to the boot server, if one has asked for it.
func (i *installation) tellServer(ctx context.Context, failure error) {
	url := i.Host.Parameter(live.ReportParameter)
	if url == "" {
		return
	}
	report := installer.Report{Status: installer.StatusInstalled, Disk: i.disk.Path}
	if failure != nil {
		report.Status, report.Error = installer.StatusFailed, failure.Error()
	} else if i.present {
		report.Status = installer.StatusPresent
	}
	body, _ := json.Marshal(report) // strings always marshal
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportLimit)
	defer cancel()
	request := config.Request{URL: url, Limit: 64 << 10, Header: http.Header{"Content-Type": {"application/json"}}}
	if _, err := i.Host.Client.Send(ctx, http.MethodPost, request, body); err != nil {
		i.logf("warning: the boot server has not taken the report: %v", err)
	}
}

// stayUp puts the reason on the consoles, and lets the config's owner log in.
func (i *installation) stayUp(ctx context.Context, reason string) error {
	if err := i.writeNotice(reason); err != nil {
		return err
	}
	data, err := i.data()
	if err != nil || data.Name == "" {
		return nil // nobody is known; if the installation needed the config, it has said so
	}
	if err := i.commit(i.platformChanges(data)); err != nil {
		return err
	}
	problems := i.report
	i.report = document.Report{} // those of the config would keep the network from being set up
	i.warn(i.platformNetwork(ctx, data))
	i.report = problems
	d := i.document(data)
	return i.admitOwner(config.Load(d.Name, d.Text, config.Options{}, new(document.Report)))
}

// writeNotice puts a sentence on the consoles.
func (n *Node) writeNotice(reason string) error {
	return n.writeFile(noticeFile, fmt.Sprintf("%.1000s.\n\n", strings.ReplaceAll(reason, `\`, `\\`)))
}

// failHealth keeps `nodectl health` from calling this node healthy.
func (n *Node) failHealth(check string) error {
	return n.writeFile(check, "# advisory\ncat "+noticeFile+"; false\n")
}

func (n *Node) writeFile(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(n.path(name)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(n.path(name), []byte(text), 0o644)
}
