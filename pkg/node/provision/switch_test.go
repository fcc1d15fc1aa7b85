package provision

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// runs makes systemd report these units as active, and no others.
func (n *testNode) runs(names ...string) {
	n.Output = func(command ...string) (text string, _ error) {
		for _, name := range names {
			if command[0] == "systemctl" {
				text += "Id=" + name + "\nLoadState=loaded\nActiveState=active\n\n"
			}
		}
		return text, nil
	}
}

func stackConfig(word string) string {
	const contents = "[Service]\nWorkingDirectory=/srv/stack\nExecStart=/usr/bin/sync\nExecStop=/usr/bin/sync\n[Install]\nWantedBy=multi-user.target"
	return oneFile("/srv/stack/compose.yaml", word) + unitWith(fmt.Sprintf("name: a.service, enabled: true, contents: %q", contents))
}

func TestAUnitStopsWithTheFilesThatItStartedWith(t *testing.T) {
	n := groupNode(t, stackConfig("own"))
	var seen []string
	n.Run = func(command ...string) error {
		if slices.Contains(command, "stop") && slices.Contains(command, "a.service") {
			text, _ := os.ReadFile(n.path("/var/srv/stack/compose.yaml"))
			seen = append(seen, string(text))
		}
		return nil
	}
	stopsWith := func(word string, err error) {
		t.Helper()
		require.NoError(t, err)
		require.NotEmpty(t, seen)
		assert.Equal(t, word, seen[0])
		assert.NoFileExists(t, n.path(switchFile))
		seen = nil
	}
	stopsWith("own", n.apply(butane+stackConfig("tried"), time.Hour))
	_, err := n.Revert()
	stopsWith("tried", err)
	stopsWith("own", n.apply(butane, 0))

	n.must(n.TryGroups(t.Context(), trialOf("web", stackConfig("group"))))
	_, err = n.RevertGroups("cancelled")
	stopsWith("group", err)
}

func TestAUnitRunsAgainIfItsTurnEndsBeforeTheFilesChange(t *testing.T) {
	n := groupNode(t, "")
	n.must(n.setGroups("web", stackConfig("one")))
	n.runs("a.service")
	changes, err := n.planGroups(t.Context(), trialOf("web", "").Documents)
	require.NoError(t, err)
	sw, err := n.planSwitch(changes)
	require.NoError(t, err)
	require.NoError(t, sw.stop())
	n.ran("stop -- a.service")

	n.unitStates("ActiveState=inactive")
	_, err = n.Revert() // as the timer does
	require.ErrorIs(t, err, errNoTrial)
	n.ran("--no-block start -- a.service")
	assert.NoFileExists(t, n.path(switchFile))
}

func TestAUnitThatEndsAsFailedIsResetOnce(t *testing.T) {
	n := groupNode(t, "")
	n.must(n.setGroups("web", stackConfig("one")))
	n.commands.Reset()
	n.unitStates("ActiveState=active", "ActiveState=failed")
	n.must(n.setGroups("web", ""))
	assert.Equal(t, 1, strings.Count(n.commands.String(), "reset-failed -- a.service\n"))
	assert.NotContains(t, n.commands.String(), "start -- a.service")
}

func TestAGroupCannotStopNoded(t *testing.T) {
	n := groupNode(t, "")
	n.fails(n.setGroups("web", unitWith("name: noded.service, mask: true")), "would stop noded.service")
}

func TestAVolumeIsCreatedAgainOnlyWhileItIsEmpty(t *testing.T) {
	const data = "/var/lib/boxd/volumes/systemd-v/_data"
	volume := func(lines string) string { return oneFile("/etc/containers/systemd/v.volume", "[Volume]\n"+lines) }
	changed := volume("Type=tmpfs\nDevice=tmpfs")
	n := groupNode(t, "")
	n.must(n.setGroups("web", volume("")))
	n.Output = func(command ...string) (string, error) {
		return map[string]string{"ls": "systemd-v\n", "inspect": `{"Mountpoint": "` + data + `"}`}[command[min(4, len(command)-1)]], nil
	}

	n.write(data+"/precious", "")
	assert.Contains(t, n.preview("web", changed).Refusal, "the volume systemd-v exists with other settings, and may have data")
	n.commands.Reset()
	n.fails(n.setGroups("web", changed), "may have data")
	assert.Empty(t, n.commands.String())

	n.must(os.Remove(n.path(data + "/precious")))
	record := n.Run
	n.Run = func(command ...string) error {
		if slices.Contains(command, "v-volume.service") {
			return errors.Join(os.WriteFile(n.path(data+"/saved-at-the-stop"), nil, 0o600), record(command...))
		}
		return record(command...)
	}
	n.fails(n.setGroups("web", changed), "may have data")
	assert.NotContains(t, n.commands.String(), "volume rm")
	n.expect("/etc/containers/systemd/v.volume", "<[Volume]\n>")

	n.Run = record
	n.must(os.Remove(n.path(data + "/saved-at-the-stop")))
	n.must(n.setGroups("web", changed))
	n.ran("box volume rm -- systemd-v\nsystemctl daemon-reload")
}

func TestWhichVolumesMayHaveData(t *testing.T) {
	n := &testNode{t: t}
	n.Root = t.TempDir()
	n.write("/full/file", "")
	n.must(os.Mkdir(n.path("/empty"), 0o755))
	for _, c := range []struct {
		mountpoint, kind, options, device string
		want                              bool
	}{
		{mountpoint: "/full", want: true},
		{mountpoint: "/full/file", want: true},
		{mountpoint: "/empty"},
		{mountpoint: "/absent"},
		{options: "ro,bind", device: "/full", want: true},
		{options: "bind", device: "/empty"},
		{options: "rbind", device: "/empty"},
		{kind: "tmpfs", device: "tmpfs"},
		{kind: "nfs", device: ":/empty", want: true},
	} {
		volume := inspected{Mountpoint: c.mountpoint, Options: map[string]string{"type": c.kind, "o": c.options, "device": c.device}}
		assert.Equal(t, c.want, n.mayHaveData(volume, true), c)
		assert.Equal(t, c.want && c.device == "", n.mayHaveData(volume, false), c)
	}
}

func TestTheFileOfAConditionStartsItsUnit(t *testing.T) {
	const contents = "[Unit]\nConditionPathExists=/etc/flag\n[Service]\nExecStart=/usr/bin/sync\n[Install]\nWantedBy=multi-user.target"
	config := unitWith(fmt.Sprintf("name: a.service, enabled: true, contents: %q", contents))
	n := groupNode(t, config)
	n.unitStates("ActiveState=inactive ConditionResult=no")
	n.must(n.apply(butane+oneFile("/etc/flag", "one")+config, 0))
	n.ran("--no-block start -- a.service")
	n.must(n.apply(butane+oneFile("/etc/flag", "two")+config, 0))
	assert.NotContains(t, n.commands.String(), "a.service")
}

func TestAChangeOfItsUnitStartsARestingUpdater(t *testing.T) {
	n := groupNode(t, "")
	for unit, starts := range map[string]bool{"updated.service": true, "sshd.service": false} {
		n.commands.Reset()
		n.must(n.setGroups(strings.TrimSuffix(unit, ".service"), oneFile(units+unit+".d/own.conf", "[Service]\nNice=1")))
		assert.Equal(t, starts, strings.Contains(n.commands.String(), "--no-block start updated.service"), unit)
	}
}

func TestABootThatUndoesATrialCreatesItsNetworkAgain(t *testing.T) {
	network := func(lines string) string { return oneFile("/etc/containers/systemd/n.network", "[Network]\n"+lines) }
	n := groupNode(t, network(""))
	assert.NotContains(t, n.commands.String(), "systemd-n\n")
	n.must(n.apply(butane+network("Internal=true"), time.Hour))
	n.commands.Reset()
	n.must(n.boot(""))
	n.ran("--property=Before=n-network.service", " network systemd-n\n")
}

func TestABootThatUndoesATrialMountsTheEarlierDisk(t *testing.T) {
	disk := func(device string) string { return oneFile("/etc/fstab", device+" /var/data ext4 nofail\n") }
	n := groupNode(t, disk("/dev/vdb"))
	assert.NotContains(t, n.commands.String(), "stop")
	n.must(n.apply(butane+disk("/dev/vdc"), time.Hour))
	n.commands.Reset()
	n.must(n.boot(""))
	n.ran("stop -- var-data.mount\nsystemctl --no-block start -- default.target local-fs.target")
}
