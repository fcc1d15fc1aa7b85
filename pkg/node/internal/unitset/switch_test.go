package unitset

import (
	"io/fs"
	"maps"
	"path"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// files are those of a node. A relative name is below /etc/systemd/system, and "q/" stands for the directory of Quadlet files.
// In a text, "|" ends a line, and "->" begins the target of a link. An empty text deletes the file.
type files map[string]string

func absolute(name string) string {
	if rest, isQuadlet := strings.CutPrefix(name, "q/"); isQuadlet {
		return "/etc/containers/systemd/" + rest
	}
	if path.IsAbs(name) {
		return name
	}
	return "/etc/systemd/system/" + name
}

func entryOf(text string) change.Entry {
	if target, isLink := strings.CutPrefix(text, "->"); isLink {
		return change.NewSymlink(target)
	}
	if text == "" {
		return change.Entry{}
	}
	return change.NewFile(0o644, strings.ReplaceAll(text, "|", "\n"))
}

const (
	symlink   = "->../unit"
	atBoot    = "multi-user.target.wants/"
	daemon    = "[Service]|ExecStart=/bin/one"
	newDaemon = "[Service]|ExecStart=/bin/two"
	oneshot   = "[Service]|Type=oneshot|ExecStart=/bin/one"
	enabled   = "|[Install]|WantedBy=multi-user.target"
	container = "[Container]|Image=app:1"
)

// load returns the units of a small image with some files, after some changes.
func load(present, changed files) *Set {
	all := files{
		imageDir + "/multi-user.target": "[Unit]", imageDir + "/sysinit.target": "[Unit]",
		imageDir + "/sshd.service": daemon + "|KillMode=process", atBoot + "sshd.service": symlink,
		imageDir + "/boxd.service": "[Unit]|Requires=boxd.socket|" + daemon + "|Restart=always", imageDir + "/docker.service": "->boxd.service",
		imageDir + "/boxd.socket": "[Socket]|ListenStream=/run/docker.sock", "sockets.target.wants/boxd.socket": symlink,
		imageDir + "/boxd.path": "[Path]|PathExists=/db", atBoot + "boxd.path": symlink,
		"/srv": "->var/srv",
	}
	maps.Copy(all, present)
	root := fstest.MapFS{}
	for name, text := range all {
		e := entryOf(text)
		root[absolute(name)[1:]] = &fstest.MapFile{Data: e.Data}
		if e.Kind == change.Symlink {
			root[absolute(name)[1:]].Mode = fs.ModeSymlink
		}
	}
	var changes []change.Change
	for name, text := range changed {
		changes = append(changes, change.Change{Path: absolute(name), New: entryOf(text)})
	}
	return Load(root, changes)
}

func describe(s Steps) string {
	var parts []string
	add := func(verb string, names []string) {
		if len(names) > 0 {
			parts = append(parts, verb+" "+strings.ReplaceAll(strings.Join(names, " "), ".service", ""))
		}
	}
	add("stop", s.Stop)
	if strings.Join(s.Stop, " ") != strings.Join(s.StopLate, " ") {
		add("late", s.StopLate)
	}
	add("first", s.StartFirst)
	add("restart", s.Restart)
	add("start", s.Start)
	add("reload", s.Reload)
	add("later:", s.Deferred)
	add("refused:", s.Refusals)
	return strings.Join(parts, "; ")
}

func TestSwitch(t *testing.T) {
	web := files{"web.service": daemon, atBoot + "web.service": symlink}
	with := func(a, b files) files {
		all := maps.Clone(a)
		maps.Copy(all, b)
		return all
	}
	api := files{"api.socket": "[Socket]|ListenStream=2375|Service=docker.service", "sockets.target.wants/api.socket": symlink}
	echo := files{"echo.socket": "[Socket]|ListenStream=7", "sockets.target.wants/echo.socket": symlink, "echo.service": daemon}
	job := files{"job.timer": "[Timer]|OnCalendar=daily", "timers.target.wants/job.timer": symlink, "job.service": oneshot}
	engineData := files{"/var/lib/docker": "->boxd", imageDir + "/boxd.service.d/a.conf": "[Unit]|WantsMountsFor=/var/lib/docker"}
	disk := files{
		"var-srv-data.mount": "[Mount]|What=/dev/vdb|Where=/var/srv/data", "local-fs.target.wants/var-srv-data.mount": symlink,
		"q/db.container": container + "|Volume=/srv/data/db:/db" + enabled,
	}
	for name, c := range map[string]struct {
		before, change   files
		running, failed  string // besides what a boot starts
		working, stopped string
		reads, recreated string
		needed           string
		want             string
	}{
		"a new service":           {change: web, want: "start web"},
		"one that is not enabled": {change: files{"web.service": daemon}},
		"a changed service":       {before: web, change: files{"web.service": newDaemon}, want: "restart web"},
		"a new description":       {before: web, change: files{"web.service": "# note|[Unit]|Description=Web|" + daemon}},
		"a disabled service":      {before: web, change: files{atBoot + "web.service": ""}, want: "stop web"},
		"a masked service":        {before: web, change: files{"web.service": "->/dev/null"}, want: "stop web"},
		"one stopped by hand":     {before: web, stopped: "web.service", change: files{"other.service": daemon}},
		"one that has failed":     {before: files{"web.service": daemon}, failed: "web.service", change: files{"web.service": newDaemon}, want: "start web"},
		"a linked file":           {before: with(web, files{"web.service": "->/opt/web.service", "/opt/web.service": daemon}), change: files{"/opt/web.service": newDaemon}, want: "restart web"},
		"a drop-in for an alias":  {running: "boxd.service", change: files{"docker.service.d/a.conf": newDaemon}, want: "restart boxd"},
		"a drop-in for all":       {before: web, change: files{"service.d/a.conf": "[Service]|Nice=1"}, want: "restart web"},
		"a new alias":             {before: web, change: files{"www.service": "->web.service"}},
		"a unit becomes an alias": {
			before: files{"www.service": daemon, "web.service": daemon}, running: "www.service web.service", change: files{"www.service": "->web.service"}, want: "stop www",
		},
		"a template": {
			before: files{"w@.service": daemon, atBoot + "w@1.service": symlink}, running: "w@2.service", change: files{"w@.service": newDaemon}, want: "restart w@1 w@2",
		},
		"a drop-in for an instance": {
			before: files{"w@.service": daemon}, running: "w@1.service w@2.service", change: files{"w@2.service.d/a.conf": newDaemon}, want: "restart w@2",
		},
		"what a removed unit has pulled in": {
			before: with(web, files{"web.service": "[Unit]|Wants=db.service docker.service|After=db.service|" + daemon, "db.service": daemon}),
			change: files{"web.service": "", atBoot + "web.service": ""}, want: "stop web db",
		},
		"a unit that requires a removed one": {
			before: with(web, files{"web.service": "[Unit]|Requires=db.service|After=db.service|" + daemon, "db.service": daemon}),
			change: files{"db.service": ""}, want: "stop web db",
		},
		"a unit that the OS requires": {
			before: files{"pre.service": daemon, "sshd.service.requires/pre.service": symlink, "sysinit.target.requires/pre.service": symlink},
			change: files{"pre.service": newDaemon}, want: "stop pre; start pre",
		},
		"a unit that has displaced another": {
			before: with(web, files{"web.service": "[Unit]|Conflicts=sshd.service|" + daemon}), stopped: "sshd.service",
			change: files{"web.service": ""}, want: "stop web; start sshd",
		},
		"a stop command that reads a file": {before: with(web, files{"web.service": daemon + "|ExecStop=/bin/down"}), reads: "web.service", want: "stop web; start web"},
		"a unit that refuses a stop": {
			before: with(web, files{"web.service.d/a.conf": "[Unit]|RefuseManualStop=yes"}), change: files{"web.service": newDaemon},
			want: "later: web stays as it is until the next boot, because it refuses a manual stop or start",
		},
		"a network that another file names": {
			before: files{"q/lan.network": "[Network]", "q/a.container": container + "|Network=lan.network"}, change: files{"q/lan.network": ""},
			want: "late a lan-network; refused: /etc/containers/systemd/a.container needs lan.network, which would be gone; change or remove that file first",
		},
		"a network with its container": {
			before: files{"q/lan.network": "[Network]", "q/a.container": container + "|Network=lan.network"}, change: files{"q/lan.network": "", "q/a.container": ""},
			want: "late a lan-network",
		},
		"the unit of the change":      {before: web, needed: "web.service", change: files{"web.service": ""}, want: "refused: it would stop web, without which it cannot finish"},
		"a job that removes itself":   {before: job, working: "job.service", needed: "job.service", change: files{"job.service": ""}, want: "stop job.timer"},
		"a login that outlives sshd":  {needed: "sshd.service", change: files{"sshd.service.d/a.conf": "[Service]|Nice=1"}, want: "restart sshd"},
		"a running job":               {before: job, working: "job.service", change: files{"job.service": oneshot + "|Nice=1", "job.timer": "[Timer]|OnCalendar=weekly"}, want: "restart job.timer"},
		"one of Type=simple":          {before: with(job, files{"job.service": daemon}), running: "job.service", change: files{"job.service": newDaemon}},
		"one whose timer is disabled": {before: job, working: "job.service", change: files{"timers.target.wants/job.timer": ""}, want: "stop job.timer"},
		"one that has failed before":  {before: job, failed: "job.service", change: files{"job.service": oneshot + "|Nice=1"}},
		"one that requires a changed unit": {
			before: with(with(job, web), files{"job.service": "[Unit]|Requires=web.service|" + oneshot}), working: "job.service",
			change: files{"web.service": newDaemon}, want: "stop web; start web",
		},
		"a socket for a running daemon": {
			running: "boxd.service", change: api, want: "late boxd.socket boxd.path boxd; first api.socket boxd.socket; start boxd.path boxd",
		},
		"its removal": {
			before: api, running: "boxd.service", change: files{"api.socket": "", "sockets.target.wants/api.socket": ""},
			want: "stop api.socket; late api.socket boxd; start boxd",
		},
		"a changed socket":  {before: echo, running: "echo.service", change: files{"echo.socket": "[Socket]|ListenStream=8"}, want: "stop echo.socket echo; first echo.socket; start echo"},
		"a disabled socket": {before: echo, running: "echo.service", change: files{"sockets.target.wants/echo.socket": ""}, want: "stop echo.socket echo"},
		"open connections": {
			before: files{"c.socket": "[Socket]|ListenStream=7|Accept=yes", "c@.service": daemon}, running: "c.socket c@1-2.service",
			change: files{"c@.service": newDaemon, "c.socket": "[Socket]|ListenStream=8|Accept=yes"}, want: "restart c.socket",
		},
		"a removed target": {
			before: files{"app.target": "[Unit]|Wants=a.service", atBoot + "app.target": symlink, "a.service": daemon},
			change: files{"app.target": "", atBoot + "app.target": ""}, want: "stop app.target a",
		},
		"what a daemon on demand wants": {running: "boxd.service", change: files{"a.service": daemon, "docker.service.wants/a.service": symlink}, want: "start a"},
		"another device":                {before: disk, change: files{"var-srv-data.mount": "[Mount]|What=/dev/vdc|Where=/var/srv/data"}, want: "stop db var-srv-data.mount; first var-srv-data.mount; start db"},
		"other options of a mount":      {before: disk, change: files{"var-srv-data.mount": disk["var-srv-data.mount"] + "|Options=noatime"}, want: "reload var-srv-data.mount"},
		"an option that is dropped": {
			before: with(disk, files{"var-srv-data.mount.d/a.conf": "[Mount]|Options=ro"}), change: files{"var-srv-data.mount.d/a.conf": ""},
			want: "stop db var-srv-data.mount; first var-srv-data.mount; start db",
		},
		"a mount over a state directory": {
			before: with(web, files{"web.service": daemon + "|StateDirectory=web"}), change: files{"var-lib-web.mount": "[Mount]|What=/dev/vdb|Where=/var/lib/web"},
			want: "restart web; start var-lib-web.mount",
		},
		"a removed mount": {before: disk, change: files{"var-srv-data.mount": ""}, want: "stop db var-srv-data.mount; start db"},
		"a line of fstab": {before: files{"/etc/fstab": "/dev/vdb /srv/a ext4 nofail"}, change: files{"/etc/fstab": "#"}, want: "stop var-srv-a.mount"},
		"the engine's disk": {
			before: files{"/etc/fstab": "/dev/vdb /var/lib/boxd ext4"}, change: files{"/etc/fstab": ""},
			want: "later: var-lib-boxd.mount stays as it is until the next boot, because the OS uses it",
		},
		"another disk for the engine": {
			before: files{"/etc/fstab": "/dev/vdb /var/lib/boxd ext4"}, change: files{"/etc/fstab": "/dev/vdc /var/lib/boxd ext4"},
			want: "refused: var-lib-boxd.mount cannot get another device, because the OS uses it; stop the services that use it, and unmount it first",
		},
		"another name for its disk": {
			before: files{"/etc/fstab": "/dev/vdb /var/lib/boxd ext4", "/dev/disk/by-label/a": "->../../vdb"}, change: files{"/etc/fstab": "LABEL=a /var/lib/boxd ext4"},
			want: "later: var-lib-boxd.mount stays as it is until the next boot, because the OS uses it",
		},
		"a disk over an engine that runs": {
			before: engineData, running: "boxd.service", change: files{"/etc/fstab": "/dev/vdb /var/lib/boxd ext4"},
			want: "start var-lib-boxd.mount; refused: var-lib-boxd.mount would hide the data of boxd, which runs; stop that service first, and copy its data to the disk",
		},
		"a disk for an engine that does not":   {before: engineData, change: files{"/etc/fstab": "/dev/vdb /var/lib/boxd ext4"}, want: "start var-lib-boxd.mount"},
		"swap that is removed":                 {before: files{"/etc/fstab": "/var/swap none swap sw"}, change: files{"/etc/fstab": "#"}, want: "stop var-swap.swap"},
		"swap by its label":                    {change: files{"/etc/fstab": "LABEL=s none swap"}, want: `start dev-disk-by\x2dlabel-s.swap`},
		"a line for /dev/shm":                  {change: files{"/etc/fstab": "tmpfs /dev/shm tmpfs noexec"}},
		"a mount for a unit that does not run": {before: files{"a.service": daemon}, change: files{"/etc/fstab": "/dev/vdb /mnt/a ext4 x-systemd.wanted-by=a.service"}},
		"a socket that loses its service":      {before: echo, change: files{"echo.service": "->/dev/null"}, want: "stop echo.socket; late echo.socket echo"},
		"one that gets it back":                {before: with(echo, files{"echo.service": "->/dev/null"}), stopped: "echo.socket", change: files{"echo.service": daemon}, want: "late echo; first echo.socket"},
		"a timer that loses its service":       {before: job, change: files{"job.service": ""}, want: "stop job.timer; late job.timer job"},
		"a port that a new unit takes over": {
			before: web, change: files{"web.service": newDaemon, "proxy.service": daemon, atBoot + "proxy.service": symlink}, want: "stop web; start proxy web",
		},
		"two units that swap their ports": {
			before: files{"q/a.container": container + "|PublishPort=1:1" + enabled, "q/b.container": container + "|PublishPort=2:1" + enabled},
			change: files{"q/a.container": container + "|PublishPort=2:1" + enabled, "q/b.container": container + "|PublishPort=1:1" + enabled},
			want:   "stop b a; start a b",
		},
		"a new tag":            {before: files{"q/a.container": container + enabled}, change: files{"q/a.container": "[Container]|Image=app:2" + enabled}, want: "restart a"},
		"a container's name":   {before: files{"q/a.container": container + enabled}, change: files{"q/a.container.d/n.conf": "[Container]|ContainerName=b"}, want: "stop a; start a"},
		"a service's name":     {before: files{"q/a.container": container + enabled}, change: files{"q/a.container.d/n.conf": "[Container]|ServiceName=b"}, want: "stop a; start b"},
		"a file that is moved": {before: files{"q/a.container": container + enabled}, change: files{"q/a.container": "", "q/sub/a.container": container + enabled}},
		"a drop-in for a prefix": {
			before: files{"q/shop-a.container": container + enabled, "q/b.container": container + enabled},
			change: files{"q/shop-.container.d/a.conf": "[Container]|Image=app:2"}, want: "restart shop-a",
		},
		"an image file": {
			before: files{"q/a.container": "[Container]|Image=a.image" + enabled, "q/a.image": "[Image]|Image=app:1"},
			change: files{"q/a.image": "[Image]|Image=app:2"}, want: "restart a-image a",
		},
		"a prerequisite that has ended": {
			before: with(web, files{"web.service": "[Unit]|Requires=pre.service|After=pre.service|" + daemon, "pre.service": oneshot}), stopped: "pre.service",
			change: files{"pre.service": oneshot + "|Nice=1"}, want: "stop web; start pre web",
		},
		"a network": {
			before: files{"q/a.container": container + "|Network=n.network" + enabled, "q/n.network": "[Network]"},
			change: files{"q/n.network": "[Network]|Internal=true"}, recreated: "n-network.service", want: "stop a n-network; start n-network a",
		},
		"RequiredBy=":       {change: files{"q/a.container": container + "|[Install]|RequiredBy=multi-user.target"}, want: "start a"},
		"DefaultInstance=":  {change: files{"q/a@.container": container + enabled + "|DefaultInstance=x"}, want: "start a@x"},
		"a linked instance": {before: files{"q/a@.container": container + enabled}, change: files{"q/a@y.container": "->a@.container"}, want: "start a@y"},
		"a unit that gets a lock": {
			before: web, change: files{atBoot + "web.service": "", "/etc/corebox/services.d/web.lock": "UNITS=web.service"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr := Transition{Before: load(c.before, nil), After: load(c.before, c.change), Recreated: strings.Fields(c.recreated), Needed: strings.Fields(c.needed)}
			tr.Readers = []change.Reader{{Unit: c.reads, Verb: change.Restart}}
			states := map[string]State{}
			for _, unit := range tr.names() {
				states[unit] = Inactive
			}
			for unit := range tr.Before.Wanted() {
				states[unit] = Active
			}
			for state, units := range map[State]string{Active: c.running, Failed: c.failed, Starting: c.working, Inactive: c.stopped} {
				for unit := range strings.FieldsSeq(units) {
					states[unit] = state
				}
			}
			tr.States = show(states, tr.Concerned())
			assert.Equal(t, c.want, describe(Switch(tr)))
		})
	}
}

// show returns the states of the units that match some patterns, as systemctl does.
func show(states map[string]State, patterns []string) map[string]State {
	shown := map[string]State{}
	for _, pattern := range patterns {
		for name, state := range states {
			if matches, _ := path.Match(pattern, name); (matches || pattern == name) && !isTemplate(name) {
				shown[name] = state
			}
		}
	}
	return shown
}

func TestTheEngineRunsBeforeAContainersUnitStops(t *testing.T) {
	present := files{"q/a.container": container + enabled, "web.service": daemon + "|[Unit]|After=docker.service", atBoot + "web.service": symlink}
	stepsFor := func(changed files, state State) Steps {
		states := map[string]State{"a.service": state, "web.service": state}
		return Switch(Transition{Before: load(present, nil), After: load(present, changed), States: states})
	}
	engine := []OnDemand{{Service: "boxd.service", Socket: "boxd.socket"}}
	assert.Equal(t, engine, stepsFor(files{"q/a.container": ""}, Active).BeforeStop)
	assert.Equal(t, engine, stepsFor(files{"q/a.container": "[Container]|Image=app:2" + enabled}, Active).BeforeRestart)
	assert.Empty(t, stepsFor(files{"q/a.container": ""}, Inactive).BeforeStop, "a unit that has stopped calls nothing")
	assert.Empty(t, stepsFor(files{"web.service": ""}, Active).BeforeStop, "a unit without stop commands calls nothing")
}

// Both sets come from one generator, whatever units an earlier release has left in /run.
func TestAnUnrelatedChangeConcernsNoUnit(t *testing.T) {
	present := files{"q/a.container": container + enabled, "/run/systemd/generator/a.service": daemon}
	assert.Empty(t, Transition{Before: load(present, nil), After: load(present, files{"/etc/motd": "hello"})}.Concerned())
}

func TestLoopsOfLinksEnd(t *testing.T) {
	set := load(files{"a.service": "->b.service", "b.service": "->a.service", "c.service": "->/x/c", "/x": "->/x/y", "d@.service": "[Unit]|Wants=d@%i-x.service", atBoot + "d@1.service": symlink}, nil)
	assert.Nil(t, set.Unit("a.service"))
	assert.Nil(t, set.Unit("c.service"))
	assert.Contains(t, set.Wanted(), "d@1-x.service")
}
