package provision

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// keyOfPerson returns a line of keys, and its fingerprint.
func keyOfPerson(name string) (line, fingerprint string) {
	seed := sha256.Sum256([]byte(name))
	key, _ := ssh.NewPublicKey(ed25519.NewKeyFromSeed(seed[:]).Public()) // the type is supported
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) + " " + name, ssh.FingerprintSHA256(key)
}

func lineOf(name string) string {
	line, _ := keyOfPerson(name)
	return line
}

func userWithKeys(user, more string, people ...string) string {
	var lines []string
	for _, name := range people {
		lines = append(lines, lineOf(name))
	}
	return fmt.Sprintf("{name: %s, ssh_authorized_keys: [%s], %s}", user, strings.Join(lines, ", "), more)
}

func users(entries ...string) string {
	return "passwd: {users: [" + strings.Join(entries, ", ") + "]}\n"
}

func (n *testNode) driftOf(group string) (lines []string) {
	n.t.Helper()
	drift, err := n.GroupDrift([]string{group})
	n.must(err)
	for _, d := range drift {
		lines = append(lines, string(d.Kind)+": "+d.String())
	}
	return lines
}

func (n *testNode) replace(name, old, next string) {
	n.t.Helper()
	text, err := os.ReadFile(n.path(name))
	n.must(err)
	assert.Contains(n.t, string(text), old)
	n.write(name, strings.Replace(string(text), old, next, 1))
}

func TestDriftIsShownAndRepaired(t *testing.T) {
	const timer = units + "timers.target.wants/a.timer"
	config := users(userWithKeys("core", "", "alice", "bob"), userWithKeys("carol", "shell: /bin/sh, groups: [docker], password_hash: '*', primary_group: users", "carol")) +
		`storage: {files: [{path: /etc/a, contents: {inline: one}}, {path: /etc/hosts, append: [{inline: "192.0.2.1 db\n"}]}]}
systemd: {units: [{name: kvd.service, enabled: true}, {name: a.timer, enabled: true, contents: "[Timer]\nOnCalendar=daily\n[Install]\nWantedBy=timers.target"},
  {name: b.service, enabled: false, contents: "[Service]\nExecStart=/usr/bin/sync\n[Install]\nWantedBy=timers.target"}]}`
	_, bob := keyOfPerson("bob")
	_, eve := keyOfPerson("eve")
	for want, edit := range map[string]func(*testNode){
		"file: /etc/a was edited":                            func(n *testNode) { n.write("/etc/a", "by hand") },
		"file: /etc/a was deleted":                           func(n *testNode) { n.must(os.Remove(n.path("/etc/a"))) },
		"file: /etc/a is file 0600 0:0, not file 0644 0:0":   func(n *testNode) { n.must(os.Chmod(n.path("/etc/a"), 0o600)) },
		"file: /etc/hosts lacks the appended part":           func(n *testNode) { n.replace("/etc/hosts", "192.0.2.1 db\n", "") },
		"unit: a.timer was disabled":                         func(n *testNode) { n.must(os.Remove(n.path(timer))) },
		"unit: b.service was enabled":                        func(n *testNode) { n.must(os.Symlink("../b.service", n.path(units+"timers.target.wants/b.service"))) },
		"unit: kvd.service was masked":                       func(n *testNode) { n.must(os.Symlink("/dev/null", n.path(units+"kvd.service"))) },
		"unit: a.timer has the added drop-in x.conf":         func(n *testNode) { n.write(units+"a.timer.d/x.conf", "by hand") },
		"key: user core lacks the key " + bob + " (bob)":     func(n *testNode) { n.replace(keys+"core", lineOf("bob")+"\n", "") },
		"key: user core has the added key " + eve + " (eve)": func(n *testNode) { n.replace(keys+"core", lineOf("bob"), lineOf("eve")+"\n"+lineOf("bob")) },
		"user: user carol has another shell":                 func(n *testNode) { n.replace("/etc/passwd", "carol:/bin/sh", "carol:/bin/bash") },
		"user: user carol has another password":              func(n *testNode) { n.replace("/etc/shadow", "carol:*", "carol:$6$x") },
		"user: user carol was removed from the group docker": func(n *testNode) { n.replace("/etc/group", ",carol", "") },
		"user: user carol was added to the group wheel":      func(n *testNode) { n.replace("/etc/group", "wheel:x:27:core", "wheel:x:27:core,carol") },
	} {
		t.Run(want, func(t *testing.T) {
			n := groupNode(t, users(userWithKeys("core", "", "owner")))
			n.replace(keys+"core", "owner\n", "owner\n"+lineOf("earlier")+"\n") // from before the group, so it stays
			n.must(n.setGroups("web", config))
			assert.Empty(t, n.driftOf("web"))
			var intact []string
			for _, name := range []string{"/etc/a", "/etc/hosts", "/etc/passwd", "/etc/group", "/etc/shadow", keys + "core", timer, units + "kvd.service", units + "a.timer.d/x.conf"} {
				intact = append(intact, name, n.describe(name))
			}
			edit(n)
			assert.Equal(t, []string{want}, n.driftOf("web"))
			edited := strings.Contains(n.describe("/etc/a")+n.describe(units+"a.timer.d/x.conf"), "by hand")

			n.must(n.setGroups("web", config))
			assert.Empty(t, n.driftOf("web"))
			n.expect(intact...)
			if edited {
				assert.Contains(t, n.log.String(), "kept a copy of")
				copies, _ := filepath.Glob(n.path(replacedDir) + "/*/etc/*")
				assert.NotEmpty(t, copies)
			}
		})
	}
}

func TestAddedDropInOfAQuadletIsDrift(t *testing.T) {
	const dir = "/etc/containers/systemd/"
	const config = `storage: {files: [
  {path: /etc/containers/systemd/a.container, contents: {inline: "[Container]\nImage=a\nServiceName=web"}},
  {path: /etc/containers/systemd/a.container.d/ours.conf, contents: {inline: "[Container]\nEnvironment=A=1"}},
  {path: /etc/containers/systemd/sub/b.container, contents: {inline: "[Container]\nImage=b"}},
  {path: /etc/containers/systemd/a.volume, contents: {inline: "[Volume]"}},
  {path: /etc/containers/systemd/a.network, contents: {inline: "[Network]"}},
  {path: /etc/containers/systemd/a.image, contents: {inline: "[Image]\nImage=a"}},
  {path: /etc/containers/systemd/a.build, contents: {inline: "[Build]\nImageTag=a\nFile=/etc/a"}}]}`
	for unit, restarted := range map[string]string{
		dir + "a.container": "web.service", dir + "sub/b.container": "b.service", units + "web.service": "web.service",
		dir + "a.volume": "", dir + "a.network": "", dir + "a.image": "", dir + "a.build": "", units + "a-volume.service": "",
		"/run/containers/systemd/a.container": "web.service", "/run/systemd/system/web.service": "web.service",
		"/etc/systemd/system.control/web.service": "web.service", "/run/systemd/system.control/web.service": "web.service",
	} {
		n := groupNode(t, "")
		n.must(os.RemoveAll(n.path("/usr/bin/box"))) // so nothing is pulled
		n.must(n.setGroups("web", config))
		n.write(dir+"other.container.d/hand.conf", "not the group's")
		assert.Empty(t, n.driftOf("web"))
		n.write(unit+".d/hand.conf", "[Service]\nNice=1")
		assert.Equal(t, []string{"unit: " + filepath.Base(unit) + " has the added drop-in hand.conf"}, n.driftOf("web"))

		n.commands.Reset()
		n.runs("web.service", "b.service")
		n.must(n.setGroups("web", config))
		assert.NoFileExists(t, n.path(unit+".d/hand.conf"))
		assert.FileExists(t, n.path(dir+"other.container.d/hand.conf"))
		assert.Contains(t, n.commands.String(), "daemon-reload", unit)
		if restarted != "" {
			assert.Contains(t, n.commands.String(), "stop -- "+restarted, unit)
			assert.Regexp(t, "start .*"+restarted, n.commands.String(), unit)
		}
	}
}

func TestStoppedUnitIsDrift(t *testing.T) {
	config := unitWith(`name: a.service, enabled: true, contents: "[Service]\nExecStart=/usr/bin/sync\n[Install]\nWantedBy=multi-user.target"`)
	for state, want := range map[string][]string{
		"ActiveState=active":                                 nil,
		"ActiveState=inactive Type=oneshot":                  nil,
		"ActiveState=inactive ConditionResult=no":            nil,
		"ActiveState=inactive ExecMainCode=1 Restart=no":     nil,
		"ActiveState=inactive ExecMainCode=1 Restart=always": {"unit: a.service was stopped"},
		"ActiveState=inactive ExecMainCode=2":                {"unit: a.service was stopped"},
		"ActiveState=failed":                                 {"unit: a.service has failed"},
	} {
		n := groupNode(t, "")
		n.must(n.setGroups("web", config))
		n.unitStates(state)
		assert.Equal(t, want, n.driftOf("web"), state)
		n.commands.Reset()
		n.unitStates(state, state, state, "ActiveState=active")
		n.must(n.setGroups("web", config))
		assert.Equal(t, want != nil, strings.Contains(n.commands.String(), "--no-block start -- a.service"), state)
	}
}

func TestKeyLeavesAFileThatWasEdited(t *testing.T) {
	n := groupNode(t, users(userWithKeys("core", "", "owner")))
	n.must(n.setGroups("web", users(userWithKeys("core", "", "owner", "alice", "bob"))))
	n.replace(keys+"core", lineOf("alice")+"\n", "")
	assert.Len(t, n.preview("web", users(userWithKeys("core", "", "alice"))).Repaired, 1)
	n.must(n.setGroups("web", users(userWithKeys("core", "", "alice"))))
	n.expect(keys+"core", "<"+lineOf("owner")+"\n"+lineOf("alice")+"\n>")
	n.must(n.setGroups("web", ""))
	n.expect(keys+"core", "<"+lineOf("owner")+"\n>")
}

func TestAServiceMayTakeItsFiles(t *testing.T) {
	need.Root(t)
	n := groupNode(t, "")
	n.must(n.setGroups("web", `storage: {files: [{path: /srv/a.conf, contents: {inline: a}}, {path: /srv/run, mode: 0755, contents: {inline: a}},
  {path: /etc/a.conf, contents: {inline: a}}]}`))
	for _, name := range []string{"/var/srv/a.conf", "/var/srv/run", "/etc/a.conf"} {
		n.must(os.Chown(n.path(name), 911, 911))
	}
	assert.Equal(t, []string{"file: /etc/a.conf is file 0644 911:911, not file 0644 0:0", "file: /var/srv/run is file 0755 911:911, not file 0755 0:0"}, n.driftOf("web"))
	n.write("/var/srv/a.conf", "b")
	assert.Len(t, n.driftOf("web"), 3)
}

func TestWhatTakesThePlaceOfAQuadletIsDrift(t *testing.T) {
	const config = `storage: {files: [{path: /etc/containers/systemd/web.container,
  contents: {inline: "[Container]\nImage=a\n[Install]\nWantedBy=multi-user.target"}}]}`
	for _, name := range []string{units + "web.service", "/run/systemd/system/web.service", "/run/containers/systemd/web.container"} {
		n := groupNode(t, "")
		n.must(os.RemoveAll(n.path("/usr/bin/box"))) // so nothing is pulled
		n.must(n.setGroups("web", config))
		repair := func(drift string) {
			assert.Equal(t, []string{"unit: web.service " + drift}, n.driftOf("web"))
			n.commands.Reset()
			n.must(n.setGroups("web", config))
			assert.Empty(t, n.driftOf("web"))
			assert.Contains(t, n.commands.String(), "--no-block start -- web.service", name)
			assert.NotContains(t, n.commands.String(), "stop -- web.service", name)
		}
		n.write(name, "by hand")
		repair("is overridden by " + name)
		n.must(os.Symlink("/dev/null", n.path(name)))
		repair("was masked")
	}
}
