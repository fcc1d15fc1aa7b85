package provision

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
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
	_, err = n.RevertGroups(errors.New("cancelled"))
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

func TestARevertNamesTheVolumeThatHasGotData(t *testing.T) {
	const data = "/var/lib/boxd/volumes/systemd-v/_data"
	volume := func(lines string) string { return oneFile("/etc/containers/systemd/v.volume", "[Volume]\n"+lines) }
	n := groupNode(t, "")
	n.must(n.setGroups("web", volume("Type=tmpfs\nDevice=tmpfs")))
	trial := trialOf("web", volume(""))
	n.must(n.TryGroups(t.Context(), trial))
	n.write(data+"/precious", "")
	n.Output = func(command ...string) (string, error) {
		return map[string]string{"ls": "systemd-v\n", "inspect": `{"Mountpoint": "` + data + `"}`}[command[min(4, len(command)-1)]], nil
	}
	_, err := n.RevertGroups(errors.New("unhealthy"))
	n.must(err)
	assert.NotContains(t, n.commands.String(), "volume rm")
	assert.ErrorContains(t, n.withLeft(errors.New("unhealthy"), trial.ID), "not everything was reverted: the volume systemd-v")
}

func TestARevertDeletesAVolumeThatItsServiceCreatesMeanwhile(t *testing.T) {
	const data = "/var/lib/boxd/volumes/systemd-v/_data"
	volume := func(lines string) string { return oneFile("/etc/containers/systemd/v.volume", "[Volume]\n"+lines) }
	n := groupNode(t, "")
	n.must(n.setGroups("web", volume("Type=tmpfs\nDevice=tmpfs")))
	n.must(n.TryGroups(t.Context(), trialOf("web", volume(""))))
	n.must(os.MkdirAll(n.path(data), 0o700))
	responses := map[string]string{"inspect": `{"Mountpoint": "` + data + `"}`}
	n.Output = func(command ...string) (string, error) { return responses[command[min(4, len(command)-1)]], nil }
	record := n.Run
	n.Run = func(command ...string) error {
		if slices.Contains(command, "stop") && slices.Contains(command, "v-volume.service") {
			responses["ls"] = "systemd-v\n"
		}
		return record(command...)
	}
	_, err := n.RevertGroups(errors.New("unhealthy"))
	n.must(err)
	n.ran("box volume rm -- systemd-v")
}

func TestAPlanDoesNotStartAnEngineThatHasNeverRun(t *testing.T) {
	n := groupNode(t, "")
	n.Output = func(command ...string) (string, error) {
		assert.NotContains(t, command, "box")
		return "", nil
	}
	n.must(n.setGroups("web", oneFile("/etc/containers/systemd/v.volume", "[Volume]")))
}

func TestABootDeletesNoVolumeWithFilesOfItsOwn(t *testing.T) {
	const box = `box() { case "$*" in *Options*) echo "$OPTIONS";; *Mountpoint*) echo "$DIR";; *) echo "ran $*";; esac; }` + "\n"
	full := t.TempDir()
	require.NoError(t, os.WriteFile(full+"/.precious", nil, 0o600))
	for _, c := range []struct {
		options, dir string
		isDeleted    bool
	}{
		{"null", full, false}, {`{"device":""}`, full, false}, {"{}", "", false}, {"", full + "/absent", false},
		{"{}", t.TempDir(), true}, {`{"device":"/srv/a","o":"bind"}`, full, true},
	} {
		cmd := exec.Command("sh", "-c", box+deleteScript, "volume", "v")
		cmd.Env = append(os.Environ(), "OPTIONS="+c.options, "DIR="+c.dir)
		output, err := cmd.Output()
		assert.Equal(t, c.isDeleted, err == nil, c)
		assert.Equal(t, c.isDeleted, strings.Contains(string(output), "ran volume rm -- v"), c)
	}
}

func TestAGroupStopsTheUnitsWhoseFilesWereLost(t *testing.T) {
	const quadlets = "/etc/containers/systemd/"
	config := `storage: {files: [
  {path: /etc/containers/systemd/c.container, contents: {inline: "[Container]\nImage=i.image\nNetwork=n.network\nVolume=v.volume:/v"}},
  {path: /etc/containers/systemd/d.container, contents: {inline: "[Container]\nImage=b.build"}},
  {path: /etc/containers/systemd/b.build, contents: {inline: "[Build]\nImageTag=b\nFile=/etc/Containerfile"}},
  {path: /etc/containers/systemd/i.image, contents: {inline: "[Image]\nImage=busybox"}},
  {path: /etc/containers/systemd/v.volume, contents: {inline: "[Volume]"}},
  {path: /etc/containers/systemd/n.network, contents: {inline: "[Network]"}}]}
systemd: {units: [
  {name: a.service, enabled: true, contents: "[Service]\nExecStart=/usr/bin/sync\n[Install]\nWantedBy=multi-user.target"},
  {name: api.socket, enabled: true, contents: "[Socket]\nListenStream=2375\nService=docker.service\n[Install]\nWantedBy=sockets.target"}]}
`
	const removesContainer = "box rm --force of-c"
	for _, c := range []struct{ file, text, stops, runs string }{
		{file: units + "a.service", stops: "a.service"},
		{file: units + "api.socket", stops: "api.socket .*boxd.service"},
		{file: quadlets + "c.container", stops: "c.service", runs: removesContainer},
		{file: quadlets + "c.container", text: "[Container]\nTypo=1", stops: "c.service", runs: removesContainer},
		{file: quadlets + "n.network", stops: "c.service", runs: removesContainer},
		{file: quadlets + "d.container", stops: "renamed.service", runs: "box rm --force of-renamed"},
		{file: quadlets + "v.volume", stops: "c.service"},
		{file: quadlets + "i.image", stops: "c.service"},
		{file: quadlets + "b.build", stops: "d.service"},
	} {
		t.Run(c.file, func(t *testing.T) {
			n := groupNode(t, "")
			n.must(os.Remove(n.path("/usr/bin/box"))) // so that nothing is pulled
			n.must(n.setGroups("web", config))
			n.must(os.Remove(n.path(c.file)))
			if c.text != "" {
				n.write(c.file, c.text)
			}
			n.write("/proc/7/environ", "A=b\x00LISTEN_FDNAMES=boxd.socket:api.socket\x00")
			n.write("/var/lib/boxd/box.db", "")
			n.write("/proc/7/cgroup", "0::/system.slice/boxd.service/engine\n")
			n.runs("a.service", "c.service", "d.service", "api.socket", "boxd.service")
			show := n.Output
			n.Output = func(command ...string) (string, error) {
				switch last := command[len(command)-1]; {
				case slices.Contains(command, "ps"):
					return "of-c c.service\nof-renamed renamed.service\na-copy elsewhere.service\n", nil
				case last == "renamed.service":
					return "Id=renamed.service\nLoadState=not-found\nActiveState=active", nil
				case last == "elsewhere.service":
					return "Id=elsewhere.service\nLoadState=not-found\nActiveState=inactive", nil
				}
				return show(command...)
			}
			n.commands.Reset()
			n.must(n.setGroups("other", oneFile("/etc/other", "")))
			assert.NotContains(t, n.commands.String(), "stop --", "another group's change does not concern it")
			n.must(n.setGroups("web", ""))
			assert.Regexp(t, "stop -- .*"+c.stops, n.commands.String())
			assert.NotContains(t, n.commands.String(), "a-copy")
			n.ran(c.runs)
		})
	}
}

func TestOptionsOfAMountThatSystemdMakesAreNamed(t *testing.T) {
	n := groupNode(t, "")
	n.must(n.apply(butane+oneFile("/etc/fstab", "tmpfs /dev/shm tmpfs noexec\n"), 0))
	assert.Contains(t, n.log.String(), "the options for /dev/shm are ignored")
	assert.NotContains(t, n.commands.String(), "dev-shm.mount")
}

func TestDiffNamesWhatWaitsForABoot(t *testing.T) {
	n := groupNode(t, "")
	_, err := n.Diff(t.Context(), Document{Name: "f", Text: []byte(butane + oneFile("/etc/systemd/system-generators/own", "#!/bin/sh"))})
	n.must(err)
	assert.Contains(t, n.log.String(), "only at the next boot")
}

func TestTheFileOfAnInstanceRestartsNoOther(t *testing.T) {
	const settings = "ExecStart=/usr/bin/sync\nEnvironmentFile=/etc/a/%i.env\nEnvironmentFile=/etc/a/all.env"
	for file, restarted := range map[string]string{"/etc/a/x.env": "a@x.service\n", "/etc/a/all.env": "a@x.service a@y.service\n"} {
		n := groupNode(t, "")
		n.must(n.setGroups("web", readerConfig(file, "one", "a@.service", settings)))
		n.runs("a@x.service", "a@y.service")
		n.must(n.setGroups("web", readerConfig(file, "two", "a@.service", settings)))
		n.ran("try-restart -- " + restarted)
	}
}

func TestWhichVolumesMayHaveData(t *testing.T) {
	n := &testNode{t: t}
	n.Root = t.TempDir()
	n.write("/full/file", "")
	n.write("/var/toplevel/data/file", "")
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
		{options: "bind", device: "/data", want: true},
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
