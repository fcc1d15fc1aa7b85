package provision

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

func TestCloneGetsItsOwnIdentityAndKeepsItsData(t *testing.T) {
	const id, hostKey, data = "/var/lib/corebox/machine-id", "/var/lib/corebox/ssh/ssh_host_ed25519_key", "/var/lib/data"
	n := newNode(t)
	var commands []string
	n.Run = func(command ...string) error {
		commands = append(commands, strings.Join(command, " "))
		return nil
	}
	attach := func(name string) {
		n.Host.Drives = func() (source.Data, error) {
			return source.NoCloud(fstest.MapFS{
				"meta-data": {Data: []byte("instance-id: " + name + "\nlocal-hostname: " + name + "\npublic-keys: [" + publicKey + " " + name + "]")},
				"user-data": {Data: []byte(cloud + "write_files: [{path: /etc/role, content: " + name + "}]")},
			})
		}
	}
	// start does what init and the units do, and reports whether the node then asks for a reboot.
	start := func() bool {
		t.Helper()
		_, err := n.state().RenewIdentity(func() {})
		n.must(err)
		if !n.exists(id) {
			n.must(n.state().Begin())
			n.write(id, "new")
		}
		n.must(n.Boot(t.Context()))
		n.must(n.Complete())
		commands = nil
		n.must(n.CheckInstance(t.Context()))
		return strings.Contains(strings.Join(commands, "\n"), "reboot.target")
	}
	n.write(stateDevice, "")
	attach("first")
	start()
	for _, name := range []string{id, hostKey, data} {
		n.write(name, "original")
	}
	if start() {
		t.Fatal("the same instance reboots")
	}
	n.Host.Drives = func() (source.Data, error) { return source.Data{}, nil }
	if start() {
		t.Fatal("a node whose drive was detached reboots")
	}
	attach("second")
	for _, obstacle := range []string{memberFile, handover.PartitionLink} {
		n.write(obstacle, "")
		if start() || n.MakeTemplate() == nil {
			t.Errorf("a node with %s gives up its identity", obstacle)
		}
		n.must(os.Remove(n.path(obstacle)))
	}
	n.expect(id, "original", hostKey, "original", "/etc/role", "first")
	if !start() || start() {
		t.Fatalf("a clone does not reboot exactly once\n%s", &n.log)
	}
	n.expect(id, "new", hostKey, "absent", data, "original", "/etc/role", "second", "/etc/hostname", "second", cloneFile, "absent",
		"/var/home/core/.ssh/authorized_keys", "<"+publicKey+" second\n>")

	n.write(hostKey, "original")
	n.must(n.MakeTemplate())
	n.expect(hostKey, "absent")
	attach("third")
	if start() {
		t.Error("a copy of a template reboots")
	}
	n.expect(data, "original", "/etc/role", "third")
}

func TestCloneKeepsThePlatformsNameOverTheOriginalsConfig(t *testing.T) {
	const named = butane + "storage: {files: [{path: /etc/hostname, overwrite: true, contents: {inline: %s}}]}"
	for config, want := range map[string]string{butane + withAdmin: "<platform\n>", fmt.Sprintf(named, "own"): "<own>"} {
		n := newNode(t)
		n.must(n.boot(fmt.Sprintf(named, "original")))
		n.write(cloneFile, "")
		n.drive.Hostname = "platform"
		n.must(n.boot(config))
		n.expect("/etc/hostname", want)
	}
}

func TestCloneKeepsMountingTheOriginalsDisks(t *testing.T) {
	const unit = "/etc/systemd/system/var-data.mount"
	n := newNode(t)
	n.must(n.boot(butane + `systemd: {units: [{name: var-data.mount, enabled: true, contents: "[Mount]\nWhat=/dev/sdb\nWhere=/var/data\n[Install]\nWantedBy=local-fs.target"}]}
storage: {files: [{path: /etc/role, contents: {inline: web}}]}`))
	state, _, err := n.applied()
	n.must(err)
	state.Storage = `{"filesystems":[{"device":"/dev/sdb","format":"ext4"}]}`
	text, err := json.Marshal(state)
	n.must(err)
	n.write(appliedFile, string(text))
	n.write(cloneFile, "")
	n.must(n.boot(butane + withAdmin))
	n.expect(unit, "What=/dev/sdb", "/etc/systemd/system/local-fs.target.wants/var-data.mount", unit, "/etc/role", "absent")
}

func TestCloneDoesNotSetUpDisksAgain(t *testing.T) {
	const config = butane + "storage: {filesystems: [{device: /dev/absent, format: ext4, wipe_filesystem: true}]}"
	n := newNode(t)
	n.write(appliedFile, `{"storage":"{\"filesystems\":[{\"device\":\"/dev/absent\",\"format\":\"ext4\",\"wipeFilesystem\":true}]}"}`)
	n.write(cloneFile, "")
	n.must(n.boot(config))
	n.expect(appliedFile, "document", cloneFile, "absent")
}

func TestWhichUnitsOfTheOriginalACloneKeeps(t *testing.T) {
	const dir = "/etc/systemd/system/"
	n := newNode(t)
	n.write(appliedFile, `{"storage":"{\"filesystems\":[{\"device\":\"/dev/sdb\"}]}"}`)
	n.write(cloneFile, "")
	replacing, formatting := new(config.Config), new(config.Config)
	replacing.Systemd.Units = []types.Unit{{Name: "b.mount"}}
	formatting.Storage.Filesystems = []types.Filesystem{{Device: "/dev/sdb"}}
	for c, want := range map[*config.Config]string{replacing: "b.mount d.service e.mount", formatting: "a.mount b.mount c.swap d.service e.mount"} {
		record := plan.Record{Original: map[string]change.Entry{dir + "a.mount": {}, dir + "b.mount": {}, dir + "c.swap": {}, dir + "d.service": {}, "/var/e.mount": {}}}
		n.leaveMounts(c, record)
		var undone []string
		for _, file := range slices.Sorted(maps.Keys(record.Original)) {
			undone = append(undone, path.Base(file))
		}
		if got := strings.Join(undone, " "); got != want {
			t.Errorf("undoes %q, want %q", got, want)
		}
	}
}

func TestWhichNodesCannotBeTemplates(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(butane))
	n.fails(n.MakeTemplate(), "STATE is not mounted")
	n.write(stateDevice, "")
	n.must(n.apply(butane+withAdmin, time.Minute))
	n.fails(n.MakeTemplate(), errOnTrial.Error())
}
