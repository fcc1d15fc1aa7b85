package upgrade

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// The roots of disktest have 256 KiB of noise, and differ in 4 KiB.
const (
	maxDelta = 32 << 10
	minWhole = 256 << 10
)

func slotOf(t *testing.T, version string) slotdir.Slot {
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, version))
	slot, err := slotdir.Open(dir)
	require.NoError(t, err)
	return slot
}

// upgradeFrom is upgradeTo2 on a workstation that has earlier releases.
func upgradeFrom(t *testing.T, earlier []string, nodes ...Node) string {
	source := sourceOf2(t)
	require.NoError(t, source.AddEarlier(earlier))
	return runWith(t, source, time.Hour, nodes...)
}

// received names the bundles of a node by their sizes.
func (s *scripted) received() string {
	var kinds []string
	for _, n := range s.sizes {
		switch {
		case n <= maxDelta:
			kinds = append(kinds, "delta")
		case n >= minWhole:
			kinds = append(kinds, "whole")
		default:
			kinds = append(kinds, "neither")
		}
	}
	return strings.Join(kinds, " ")
}

func TestWhichNodesGetADelta(t *testing.T) {
	one := slotOf(t, "1")
	runsRoot := func(hash string) func(*facts) {
		return func(f *facts) { f.CommandLine = "quiet roothash=" + hash }
	}
	cases := []struct {
		name, want string
		facts      facts
	}{
		{"the same build", "delta", running("1", runsRoot(one.RootHash))},
		{"another build", "whole", running("1", runsRoot("ab"))},
		{"an unknown version", "whole", running("0.5")},
		{"a second source", "delta", running("1.5")},
		{"the first source again", "delta", running("1")},
	}
	var nodes []Node
	for _, c := range cases {
		nodes = append(nodes, reports(c.facts, running("2")))
	}
	arm := payloadtest.SlotWith(t, "1", nil, payloadtest.Extras{OSRelease: "ARCHITECTURE=arm64\nVARIANT_ID=default\n"})
	output := upgradeFrom(t, []string{arm, one.Dir, slotOf(t, "1.5").Dir}, nodes...)
	require.Regexp(t, "(?s)sending the delta, [0-9.]+ ?K.*sending the whole release, 30.K.*<nil>$", output)
	for i, c := range cases {
		require.Equal(t, c.want, nodes[i].(*scripted).received(), c.name)
	}
	require.Equal(t, 1, strings.Count(output, "compressing"), output)
	require.Equal(t, 1, strings.Count(output, "creating the delta from 1\n"), output)
}

func TestTheWholeReleaseFollowsOnlyAFailedDelta(t *testing.T) {
	one := slotOf(t, "1")
	old := running("1")
	badDelta := running("1", rejected, func(f *facts) { f.Status.Error = control.ErrDelta.Error() + ": it is corrupt" })
	for _, c := range []struct {
		node         *scripted
		want, output string
	}{
		{reports(old, badDelta, running("2")), "delta whole", "needs the whole release: .*it is corrupt.*runs 2\n<nil>"},
		{reports(old, badDelta), "delta whole", "no further node was upgraded"},
		{&scripted{states: []facts{old, running("2")}, refusal: refusalOfDelta(t, one)}, "delta whole", "runs 2\n<nil>"},
		{&scripted{states: []facts{old}, refusal: nodeapi.Failure{Text: "it is pinned"}.Err()}, "delta", "it is pinned; no further"},
		{reports(old, running("1")), "delta", "the update was cancelled"},
		{reports(old, running("1", rejected)), "delta", "2 has failed"},
	} {
		require.Regexp(t, "(?s)"+c.output, upgradeFrom(t, []string{one.Dir}, c.node))
		require.Equal(t, c.want, c.node.received(), c.output)
	}
}

func TestTheMeterDrawsNothingAfterItsStop(t *testing.T) {
	screen, terminal, err := pty.Open()
	require.NoError(t, err)
	m := &meter{line: progress.New(terminal), node: "web", total: 4096}
	_, err = m.Write(make([]byte, 1024))
	require.NoError(t, err)
	m.stop()
	_, err = m.Write([]byte("late"))
	require.NoError(t, err)
	require.NoError(t, terminal.Close())
	shown, _ := io.ReadAll(screen) // it ends with EIO
	require.NoError(t, screen.Close())
	require.Equal(t, "\r\x1b[Kweb [=====               ] 1.0K of 4.0K\r\x1b[K", string(shown))
}

// refusalOfDelta reads a delta with the updater's code, but without its source.
func refusalOfDelta(t *testing.T, from slotdir.Slot) error {
	dir := t.TempDir()
	b, err := newSigner(dir, func(string) {}).bundleOf(t.Context(), change{from: from, to: slotOf(t, "2")})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/sent", b.data, 0o600))
	_, err = release.Download(t.Context(), dir+"/sent", dir, release.DownloadOptions{Root: b.root, Version: "2"})
	require.Error(t, err)
	return nodeapi.Failure{Text: "refused", Code: errcode.Of(err)}.Err()
}
