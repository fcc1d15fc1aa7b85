package upgrade

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func slotOf(t *testing.T, version string) slotdir.Slot {
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, version))
	slot, err := slotdir.Open(dir)
	require.NoError(t, err)
	return slot
}

// with returns the options of a workstation that has some images, and some earlier releases.
func with(t *testing.T, images []string, earlier ...string) Options {
	source, err := slotdir.Find(slotdir.Choice{Images: images}, "", nil)
	require.NoError(t, err)
	require.NoError(t, source.AddEarlier(earlier))
	return Options{Source: func() (*slotdir.Source, error) { return source, nil }}
}

func with2(t *testing.T, earlier ...string) Options {
	return with(t, []string{slotOf(t, "2").Dir}, earlier...)
}

func TestTheCommandHandsOverOnceAndFollows(t *testing.T) {
	one := slotOf(t, "1")
	o := with2(t, one.Dir)
	simulate(t, 6, func(t *testing.T, f *fleet) {
		f.set("b", func(n *node) { n.facts.CommandLine = "roothash=other" })
		f.set("c", func(n *node) { n.badDelta = true })
		f.set("d", off)
		f.set("e", pinned)
		f.set("f", func(n *node) { n.facts.Publisher = true })
		output := f.run(Run, o)
		require.Regexp(t, "(?s)^a: runs 1, and gets 2\n.*\nd: is down.*\ne: runs 1, and is pinned to 1.*\nf: runs 1, and is left alone.*"+
			"\nthe cluster has 2,.*\na: sending the delta.*\na: runs 2\nb: sending the whole release.*\nc: sending the whole release, 30.K, because the delta does not apply\n.*"+
			"\n2 is on 3 of 5 nodes; 1 deferred .e.; 1 down .d.\n<nil>$", output)
		require.Len(t, f.bundles, 2)
		require.Len(t, f.node("c").received, 2)

		require.NotContains(t, f.run(Run, o), "compressing", "the cluster has it")
		require.Equal(t, []int{1, 0}, []int{f.node("a").confirmation, f.node("e").confirmation})
		o.LacksFixes = true
		f.run(Run, o)
		require.Equal(t, 1, f.node("a").confirmation)
	})
}

func TestNoWaitAndAnInterruption(t *testing.T) {
	need.Long(t) // to make keys
	o := with2(t)
	simulate(t, 4, func(t *testing.T, f *fleet) {
		o.NoWait = true
		require.Regexp(t, "goes on without this command.*\n<nil>$", f.run(Run, o))
		o.NoWait = false
		interrupted := func(ctx context.Context, site Site, o Options) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return Run(ctx, site, o)
		}
		require.Contains(t, f.run(interrupted, o), "\ninterrupted; the cluster goes on by itself")
		require.Equal(t, "2222", f.after(aWhile))
	})
}

func TestTheWorkstationDrivesIfTheClusterCannot(t *testing.T) {
	need.Long(t) // to make keys
	o := with2(t)
	o.Strategy = strategy("canary=1", "soak=10m")
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.fillDisks()
		f.set("d", func(n *node) { n.facts.Status.NextWindow = time.Now().Add(time.Hour) })
		began := time.Now()
		require.Regexp(t, "(?s)has to keep running, because c cannot keep the release: no space.*d: reboots into 2 in its window.*1 of 5 nodes still have to reboot.*<nil>$", f.run(Run, o))
		require.Greater(t, time.Since(began), 10*time.Minute)
		require.Equal(t, "22212", f.versions())
		require.Equal(t, "22222", f.after(time.Hour), "although the workstation has gone")
		require.Empty(t, f.state.Orders.Upgrades)
		require.Equal(t, 10*time.Minute, f.state.Orders.Strategy.Soak)
	})
}

func TestAFailureStopsTheCommand(t *testing.T) {
	need.Long(t) // to make keys
	o := with2(t)
	for _, driven := range []func(*fleet){func(*fleet) {}, (*fleet).fillDisks} {
		simulate(t, 4, func(t *testing.T, f *fleet) {
			driven(f)
			f.set("b", func(n *node) { n.failsWith = "2" })
			f.set("d", func(n *node) { n.facts.Status.Other.Version, n.facts.Status.Other.Status = "0", "good" })
			require.Regexp(t, "\nb: 2 has failed, and the node is back on 1: boxd says: s3cret; no further node was upgraded; ship a newer.*--rollback.*--retry", f.run(Run, o))
			require.Regexp(t, "nothing was changed.*--rollback.*--retry", f.run(Run, o))
			require.Equal(t, "2111", f.versions())
			for range 2 {
				require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
				require.Equal(t, "1111", f.versions())
			}
		})
	}
}

func TestEachPlatformGetsItsImage(t *testing.T) {
	need.Long(t) // to make keys
	arm := payloadtest.SlotWith(t, "2", nil, payloadtest.Extras{OSRelease: "ARCHITECTURE=arm64\nVARIANT_ID=default\n"})
	o := with(t, []string{slotOf(t, "2").Dir, arm})
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.set("d", func(n *node) { n.facts.Status.Platform, n.isOff = "arm64/default", true })
		f.set("e", func(n *node) { n.facts.Status.Platform = "x86-64/metal" })
		require.Regexp(t, "(?s)e: runs 1, and cannot take the release: it needs an image for x86-64/metal.*but not e;", f.run(Run, o))
		f.set("d", on)
		require.Equal(t, "22221", f.after(aWhile))
		require.Equal(t, f.node("a").orders[0].Root, f.node("b").orders[0].Root)
		require.NotEqual(t, f.node("a").orders[0].Root, f.node("d").orders[0].Root)
	})
}

func TestWhatChangesNothing(t *testing.T) {
	o := with2(t)
	for want, change := range map[string]func(*node){
		"by way of 0.10.0":                 func(n *node) { n.facts.TakesOrders = n.Name != "b" },
		"it runs 3, which is newer than 2": func(n *node) { n.facts.Status.Running.Version = "3" },
		"another build":                    func(n *node) { n.facts.Status.Running.Version, n.facts.CommandLine = "2", "roothash=other" },
		"needs an image for arm64/metal":   func(n *node) { n.facts.Status.Platform = "arm64/metal" },
		"nothing was changed: no route":    off,
		"nothing was changed: invalid":     func(n *node) { n.err = nodeapi.Failure{Text: "invalid"}.Err() },
		"none of the nodes takes":          func(n *node) { n.facts.SecureBoot = true },
	} {
		simulate(t, 2, func(t *testing.T, f *fleet) {
			f.set("ab", change)
			require.Contains(t, f.run(Run, o), want)
			require.Zero(t, f.state.Revision, want)
		})
	}
}

func TestADevelopmentImageIsOnlyForNodesThatRunOne(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.set("d", func(n *node) { n.facts.CommandLine = "quiet corebox.dev" })
		f.edit(func() { f.state.Orders.IsPaused = true })
		require.NoError(t, f.hand("2"))
		f.edit(func() { f.state.Orders.Upgrades[upgrades.Release].Images[0].IsDevelopment = true })
		require.Contains(t, f.run(Resume, Options{}), "this is a development image")
		require.Equal(t, "11121", f.versions())
	})
}

func TestADryRunNamesChecksThatFailAlready(t *testing.T) {
	o := with2(t)
	o.DryRun, o.Problems = true, []overview.Problem{
		{Node: "a", Topic: "disk /var", Text: "full"},
		{Node: "a", Topic: overview.HealthTopic, Text: "db, mail"},
		{Node: "b", Topic: overview.HealthTopic, Text: "web"},
	}
	simulate(t, 2, func(t *testing.T, f *fleet) {
		f.set("b", func(n *node) { n.facts.Status.Running.Version = "2" })
		require.Regexp(t, "^a: runs 1, and gets 2\na: warning: .* fail already: db, mail;.*\nb: runs 2, and is up to date\n<nil>$", f.run(Run, o))
		require.Zero(t, f.state.Revision)
		require.Zero(t, f.node("b").confirmation)
	})
}

func TestANodeGetsAPublisherOnlyIfAsked(t *testing.T) {
	need.Programs(t, "mkfs.erofs")
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir+"/tree", fstest.MapFS{"usr/lib/corebox/update-root.json": {}}))
	require.NoError(t, exec.Command("mkfs.erofs", "-x-1", dir+"/root", dir+"/tree").Run())
	root, err := os.ReadFile(dir + "/root")
	require.NoError(t, err)
	o, plain := with(t, []string{payloadtest.Slot(t, "2", root)}), with2(t)
	simulate(t, 1, func(t *testing.T, f *fleet) {
		require.Contains(t, f.run(Run, o), "pass --follow-channel")
		plain.FollowChannel = true
		require.Contains(t, f.run(Run, plain), "no channel to follow")
		o.FollowChannel, o.DryRun = true, true
		require.Contains(t, f.run(Run, o), "then follows the channel")

		f.set("a", func(n *node) { n.facts.Status.Running.Version = "2" })
		o.FollowChannel, o.DryRun = false, false
		require.Equal(t, "a: runs 2, and is up to date\n<nil>", f.run(Run, o))
		require.Zero(t, f.state.Revision, "a node that joins would get the publisher")
	})
}

// The updater's code reads the bundles. It lacks the source of the delta here.
func TestTheBundlesVerify(t *testing.T) {
	need.Long(t) // to make keys
	dir := t.TempDir()
	image, err := signer{dir, func(string) {}}.sign(t.Context(), build{slotOf(t, "2"), []slotdir.Slot{slotOf(t, "1")}})
	require.NoError(t, err)
	download := func(b upgrades.Bundle) error {
		_, err := release.Download(t.Context(), dir+"/"+b.Digest, t.TempDir(), release.DownloadOptions{Root: image.Root, Version: "2"})
		return err
	}
	require.NoError(t, download(image.Bundles[0]))
	require.ErrorIs(t, download(image.Bundles[1]), errcode.BadDelta)
	require.Greater(t, time.Until(image.Expires), 2*renewal)
}

func TestTheMeterDrawsNothingAfterItsStop(t *testing.T) {
	screen, terminal, err := pty.Open()
	require.NoError(t, err)
	m := &meter{line: progress.New(terminal), node: "web", total: 4096}
	_, err = io.Copy(m, strings.NewReader(strings.Repeat("x", 1024)))
	require.NoError(t, err)
	m.stop()
	_, err = m.Write([]byte("late"))
	require.NoError(t, err)
	require.NoError(t, terminal.Close())
	shown, _ := io.ReadAll(screen) // it ends with EIO
	require.NoError(t, screen.Close())
	require.Equal(t, "\r\x1b[Kweb [=====               ] 1.0K of 4.0K\r\x1b[K", string(shown))
}
