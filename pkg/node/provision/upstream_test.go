package provision

import (
	"errors"
	"io/fs"
	"os"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// TestUpstreamLeniencies boots configs that Butane and Ignition accept, and applies them again.
func TestUpstreamLeniencies(t *testing.T) {
	for name, c := range map[string][]string{
		"repeats in spec 2": {`{"ignition":{"version":"2.2.0"},
			"storage":{"files":[{"filesystem":"root","path":"/etc/a","mode":384,"contents":{"source":"data:,one"}},
				{"filesystem":"root","path":"/etc/a","contents":{"source":"data:,two"}},
				{"filesystem":"root","path":"/etc/a","append":true,"contents":{"source":"data:,+"}}]},
			"passwd":{"users":[{"name":"u","groups":["adm"],"sshAuthorizedKeys":["` + publicKey + `"]},{"name":"u","groups":["adm","lp"],"sshAuthorizedKeys":["` + publicKey + `"]}]},
			"systemd":{"units":[{"name":"a.service","contents":"[Install]\nWantedBy=multi-user.target"},{"name":"a.service","enable":true}]}}`,
			"/etc/a", "0644 0:0 <two+>", keys + "u", "<" + publicKey + "\n>", "/etc/group", "lp:x:7:u", wants + "a.service", "symlink"},
		"case of JSON keys": {`{"ignition":{"version":"3.0.0"},"storage":{"Files":[{"Path":"/etc/a"}]}}`, "/etc/a", "file"},
		"empty sections":    {butane + "boot_device: {layout: x86_64, luks: {}}\ngrub: {users: []}\n" + oneFile("/etc/a", "a"), "/etc/a", "<a>"},
		"quadlets": {"variant: fcos\nversion: 1.8.0-experimental\n" +
			`systemd: {quadlets: [{name: a.container, rootful: true, contents: "[Container]\nImage=a", dropins: [{name: b.conf, contents: "[Container]\nExec=b"}]}]}`,
			"/etc/containers/systemd/a.container", "Image=a", "/etc/containers/systemd/a.container.d/b.conf", "Exec=b"},
		"familiar accounts": {butane + "passwd: {users: [{name: a, groups: [plugdev], password_hash: $1$salt$hash}]}\nstorage: {files: [{path: /etc/a, user: {name: etcd}}, {path: /etc/b, user: {name: ntp}, group: {name: ntp}}]}",
			"/etc/passwd", "ntp:x:501:501::/:/usr/bin/false", "/etc/b", " 501:501",
			"/etc/group", "plugdev:x:500:a", "/etc/shadow", "a:!$1$salt$hash:", "/etc/a", " 995:0"},
		"resolved's link": {butane + "storage: {links: [{path: /etc/resolv.conf, target: /run/systemd/resolve/resolv.conf, overwrite: true}]}",
			"/etc/resolv.conf", "../run/corebox/resolv.conf"},
		"machine alias": {butane + oneFile("/etc/flatcar/update.conf", "SERVER=https://omaha.test/\nMACHINE_ALIAS=\"rack 1\""), updates, `OMAHA_ALIAS="rack 1"`},
		"absent unit":   {butane + "systemd: {units: [{name: ntpd.service, enabled: true}]}", wants + "ntpd.service", "absent"},
		"mount below a link": {butane + unitsOf("srv-a.mount", "[Mount]|What=/dev/vdb|Where=/srv/a",
			"b.service", "[Unit]|Requires=srv-a.mount|RequiresMountsFor=/srv/a/b /srv/ab|Description=srv-a.mount"),
			units + "srv-a.mount", "absent", units + "var-srv-a.mount", "Where=/var/srv/a\n",
			units + "b.service", "Requires=var-srv-a.mount\nRequiresMountsFor=/var/srv/a/b /srv/ab\nDescription=srv-a.mount"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.must(n.boot(c[0]))
			n.expect(c[1:]...)
			if changes, err := n.Diff(t.Context(), Document{Text: []byte(c[0])}); err != nil || len(changes) > 0 {
				t.Errorf("applying it again: %v, %v\n%s", changes, err, &n.log)
			}
		})
	}
}

func TestObjectURLs(t *testing.T) {
	for source, want := range map[string]string{
		"s3://b/dir/a%20b?versionId=1": "https://b.s3.amazonaws.com/dir/a%20b?versionId=1",
		"arn:aws:s3:::b/a":             "https://b.s3.amazonaws.com/a",
		"gs://b.c/a":                   "https://storage.googleapis.com/b.c/a",
		"s3://b.c/a":                   "",
		"gs://b":                       "",
		"arn:aws:s3:eu-west-1:111122223333:accesspoint/p/object/a": "https://p-111122223333.s3-accesspoint.eu-west-1.amazonaws.com/a",
		"arn:aws-cn:s3:::b/a": "",
	} {
		var got string
		var report document.Report
		fetch := func(r config.Request) ([]byte, error) { got = r.URL; return nil, nil }
		config.Load("f", []byte(butane+"storage: {files: [{path: /etc/a, contents: {source: '"+source+"'}}]}"), config.Options{Fetch: fetch}, &report)
		if got != want || report.Failed() != (want == "") {
			t.Errorf("%s: fetched %q, want %q\n%s", source, got, want, &report)
		}
	}
}

func TestHostNameWithUnderscore(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(butane + oneFile("/etc/hostname", "db_1")))
	n.ran("hostname db1\n") // as systemd names it at every later boot
}

func TestCoreGivesUpItsID(t *testing.T) {
	for passwd, want := range map[string][]string{
		"users: [{name: a, uid: 1000}]":    {"core:x:1001:1001:", "a:x:1000:1000:", "1001:1001"},
		"users: [{name: core, uid: 500}]":  {"core:x:500:500:", "", "500:500"},
		"groups: [{name: a, gid: 1000}]":   {"core:x:1000:1001:", "", "1000:1001"},
		"users: [{name: core, uid: 1000}]": {"core:x:1000:1000:", "", "1000:1000"},
	} {
		config := butane + "passwd: {" + passwd + "}"
		n := newNode(t)
		n.drive.Keys = []string{publicKey}
		n.must(os.Chown(n.path("/var/home/core"), 1000, 1000))
		n.must(n.boot(config))
		n.expect("/etc/passwd", want[0], "/etc/passwd", want[1], "/var/home/core", want[2], "/var/home/core/.ssh/authorized_keys", want[2])
		n.must(n.apply(config, 0))
	}
	n := groupNode(t, "") // core may own files anywhere by now
	n.fails(n.apply(butane+"passwd: {users: [{name: a, uid: 1000}]}", 0), "core has ID 1000")
	expectVerdicts(t, []verdict{{"passwd: {users: [{name: core, uid: 1000}, {name: a, uid: 1000}]}", "error: core has ID 1000"}})
}

func TestTreeOwnersAndModes(t *testing.T) {
	d := Document{
		Text: []byte(butane + `storage:
  trees: [{local: /www, path: /opt/www, user: {name: core}, group: {id: 4}, file_mode: 0640, dir_mode: 0750}]
  files: [{path: /opt/www/own, mode: 0600}]`),
		Files: fstest.MapFS{"www/bin/run": {Mode: 0o755}, "www/own": {}, "www/empty": {Mode: fs.ModeDir}, "www/link": {Mode: fs.ModeSymlink, Data: []byte("own")}},
	}
	n := newNode(t)
	text, err := d.Bundle(applets, n.Log)
	n.must(err)
	n.must(n.boot(string(text)))
	n.expect("/var/opt/www", "directory 0750 1000:4", "/var/opt/www/empty", "directory 0750 1000:4", "/var/opt/www/bin/run", "file 0640 1000:4",
		"/var/opt/www/link", "symlink 1000:4", "/var/opt/www/own", "file 0600 0:0")

	d.Text = []byte(butane + "storage: {files: [{path: /etc/a, contents: {local: /../secret}}]}")
	if _, err := d.Bundle(applets, n.Log); !errors.Is(err, ErrRefused) {
		t.Errorf("a path above the files directory: %v", err)
	}
	n.fails(ErrRefused, "outside the files directory")
}

func TestSpec2WritesToOtherFilesystems(t *testing.T) {
	const storage = `{"ignition":{"version":"2.1.0"},"storage":{
		"disks":[{"device":"/dev/vdb","partitions":[{"number":1,"start":2048,"size":1048576}]}],
		"filesystems":[{"name":"data","mount":{"device":"/dev/vdb1","format":"ext4","label":"DATA"}}],
		"files":[{"filesystem":"data","path":"/a"}]}`
	const mounted = `,"systemd":{"units":[{"name":"mnt-data.mount","contents":"[Mount]\nWhat=/dev/disk/by-label/DATA\nWhere=/mnt/data"}]}}`
	n := newNode(t)
	c := n.load(t.Context(), Document{Text: []byte(storage + mounted)}, new(document.Report))
	partition := c.Storage.Disks[0].Partitions[0]
	if c.Storage.Files[0].Path != "/mnt/data/a" || *c.Storage.Filesystems[0].Path != "/mnt/data" || *partition.StartMiB != 1 || *partition.SizeMiB != 512 {
		t.Errorf("got %+v", c.Storage)
	}
	if report := Check(Document{Text: []byte(storage + "}")}, applets); !report.Failed() {
		t.Error("a file on a filesystem that nothing mounts was accepted")
	}
}
