package unitset

import (
	"testing"

	systemd "github.com/coreos/go-systemd/v22/unit"
	"github.com/stretchr/testify/assert"
)

func TestAUnitFollowsTheMountsThatSystemdGivesIt(t *testing.T) {
	for _, c := range []struct {
		name, text, dir string
		isIndependent   bool
	}{
		{name: "a.service", text: "[Service]|StateDirectory=other notes/db:link", dir: "/var/lib/notes/db"},
		{name: "a.service", text: "[Service]|StateDirectory=notes|StateDirectory=", dir: "/var/lib/notes", isIndependent: true},
		{name: "a.service", text: "[Service]|CacheDirectory=%N", dir: "/var/cache/a"},
		{name: "a.service", text: "[Service]|LogsDirectory=a", dir: "/var/log"},
		{name: "a.service", text: "[Service]|RuntimeDirectory=a", dir: "/run/a"},
		{name: "a.service", text: "[Service]|ConfigurationDirectory=a", dir: "/etc/a"},
		{name: "a.service", text: "[Service]|WorkingDirectory=-/srv/my site", dir: "/var/srv/my site"},
		{name: "a.service", text: "[Service]|WorkingDirectory=/var/old|WorkingDirectory=/var/new", dir: "/var/old", isIndependent: true},
		{name: "a.service", text: "[Service]|RootDirectory=%S/a", dir: "/var/lib/a"},
		{name: "a.service", text: "[Service]|RootImage=/var/images/a.raw", dir: "/var/images"},
		{name: "a.service", text: "[Service]|PrivateTmp=yes", dir: "/var/tmp"},
		{name: "a.service", text: "[Service]|PrivateTmp=disconnected", dir: "/var/tmp", isIndependent: true},
		{name: "a.service", text: `[Unit]|RequiresMountsFor=/var/a "/var/b c"`, dir: "/var/b c"},
		{name: "a@var-data.service", text: "[Unit]|WantsMountsFor=%f", dir: "/var/data"},
		{name: `a@my\x2ddata.service`, text: "[Unit]|RequiresMountsFor=/var/%I", dir: "/var/my-data"},
		{name: "a.socket", text: "[Socket]|ListenStream=80|ListenFIFO=/var/pipes/a", dir: "/var/pipes"},
		{name: "a.socket", text: "[Socket]|ListenFIFO=/var/pipes/a|ListenStream=", dir: "/var/pipes", isIndependent: true},
		{name: "a.path", text: "[Path]|DirectoryNotEmpty=/var/spool/in", dir: "/var/spool"},
		{name: "a.timer", text: "[Timer]|Persistent=true", dir: "/var/lib/systemd"},
		{name: "var-big-file.swap", text: "[Swap]|What=/var/big/file", dir: "/var/big"},
		{name: "var-a-b.automount", text: "[Automount]|Where=/var/a/b", dir: "/var/a"},
		{name: "var-a-b.automount", text: "[Automount]|Where=/var/a/b", dir: "/var/a/b", isIndependent: true},
		{name: "var-a.mount", text: "[Mount]|What=/var/disk/a|Where=/var/a", dir: "/var/disk"},
	} {
		mount := systemd.UnitNamePathEscape(c.dir) + ".mount"
		u := load(files{templateOf(c.name): c.text, mount: "[Mount]|What=/dev/vdb|Where=" + c.dir}, nil).Unit(c.name)
		if c.isIndependent {
			assert.Empty(t, u.follows(), c.text)
		} else {
			assert.Equal(t, []string{mount}, u.follows(), c.text)
		}
	}
}
