package provision

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
)

const (
	units   = "/etc/systemd/system/"
	wants   = units + "multi-user.target.wants/"
	updates = "/etc/corebox/update.conf.d/50-config.conf"
	keys    = "/etc/ssh/authorized_keys.d/"
)

// TestBoot checks, applies and reapplies each config.
func TestBoot(t *testing.T) {
	for name, c := range map[string][]string{
		"flatcar": {sample(t, "ok-flatcar-docker.bu"),
			"/etc/hostname", "0644 0:0 <quay-one>", "/var/opt/bin/count-boxes", "0755", keys + "core", publicKey,
			"/etc/group", "wheel:x:27:core\nsudo:x:28:core\n", wants + "count-boxes.service", "symlink", updates, `REBOOT_STRATEGY="off"`},
		"fcos": {sample(t, "ok-fcos-crlf.bu"),
			"/var/home/core/notes", "directory 0750 1000:1000", "/var/usrlocal/bin/leave-note", "bash\necho", wants + "note@dawn.service", "/note@.service"},
		"ignition": {sample(t, "ok-v3-bom.ign"),
			"/var/lib/depot/settings", "0600 1500:0 <shelves=12\n>", "/var/home/clerk", "0700 1500:1500", "/etc/hosts", "corebox\n127.0.0.9 depot.test\n>"},
		"coreos": {sample(t, "ok-coreos-blank-line.yaml"),
			"/etc/pier/quoted", "0640", "/etc/pier/bare", "0640", wants + "pier-open.service", "symlink", updates, `REBOOT_STRATEGY="off"`},
		"cloud-init": {sample(t, "ok-cloud-init-user.yaml"),
			"/var/home/porter/shift", "0600 1001:1001 <early\n>", "/etc/sudoers.d/90-porter", "<porter ALL=(ALL) NOPASSWD:ALL\n>", "/etc/shadow", "porter:!:"},
		"spec 2": {`{"ignition":{"version":"2.2.0","config":{"append":[{"source":"data:,%23cloud-config%0Ahostname%3A%20two"}]}},
			"storage":{"files":[{"filesystem":"root","path":"/etc/hosts","append":true,"contents":{"source":"data:,x"}}]},
			"networkd":{"units":[{"name":"0.network","contents":"[Match]"}]},"passwd":{"users":[{"name":"u","create":{"uid":1200}}]},
			"systemd":{"units":[{"name":"etcd-member.service","enable":true}]}}`,
			"/etc/hostname", "two", "/etc/hosts", "\nx>", "/etc/systemd/network/0.network", "[Match]", "/etc/passwd", "u:x:1200:", wants + "kvd.service", "symlink"},
		"anchors and modes": {butane + "x-base: &b {mode: 0o640, contents: {inline: 010}}\n" +
			"storage: {files: [{<<: *b, path: /etc/a}, {<<: *b, path: /etc/b, mode: 0x180}, {path: /etc/c, mode: '640'}], links: [{path: /etc/0, target: a, hard: true}], directories: [{path: /mnt/t, mode: 01777}]}",
			"/etc/a", "0640 0:0 <010>", "/etc/b", "0600", "/etc/c", "0640", "/etc/0", "file 0640", "/mnt/t", "1777"},
		"unusual modes": {cloud + "write_files: [{path: /etc/a, permissions: '604'}, {path: /etc/b, permissions: 705}, {path: /etc/c, permissions: '1733'}, {path: /etc/d, permissions: 1005}]",
			"/etc/a", "file 0604", "/etc/b", "file 0705", "/etc/c", "file 1733", "/etc/d", "file 1755"},
		"setgid": {butane + "storage: {directories: [{path: /etc/d, mode: 1517}]}", "/etc/d", " 2755"},
		"cloud modes": {cloud + "write-files: [{path: /etc/a, permissions: 640}, {path: /etc/b, permissions: 416}, {path: /etc/c, content: '\\$public_ipv4'}, {path: /etc/c, append: yes, content: x}]",
			"/etc/a", "0640", "/etc/b", "0640", "/etc/c", "<$public_ipv4x>"},
		"runcmd": {cloud + `runcmd: ["echo a | sh", [echo, "it's $HOME"]]`,
			"/var/lib/corebox/runcmd", "echo a | sh\n'echo' 'it'\\''s $HOME'\n", wants + "runcmd.service", "symlink"},
		"etcd": {cloud + "coreos: {etcd2: {name: 'a 5%', initial_cluster-token: t}, update: {group: beta, reboot-strategy: etcd-lock}, locksmith: {window-start: 'Thu 04:00', window-length: 1h}}",
			units + "kvd.service.d/20-cloudinit.conf", `"KVD_NAME=a 5%%"`, updates, "CHANNEL=\"beta\"\nREBOOT_STRATEGY=\"lock\"\nREBOOT_WINDOW=\"Thu 04:00 1h\""},
		"zincati": {butane + `storage: {files: [{path: /etc/zincati/config.d/5.toml, contents: {inline: "[updates]\nstrategy = 'periodic' # x\n[[updates.periodic.window]]\ndays = [ 'Sat',\n 'Sun', ]\nstart_time = '22:30'\nlength_minutes = 60"}}]}`,
			updates, "REBOOT_STRATEGY=\"window\"\nREBOOT_WINDOW=\"Sat,Sun 22:30 60m\""},
		"masks": {butane + "systemd: {units: [{name: docker.service, mask: true}, {name: zincati.service, enabled: false}]}",
			units + "boxd.service", "/dev/null", units + "boxd.socket", "/dev/null", updates, `UPDATES="off"`},
		"update-engine": {cloud + "coreos: {units: [{name: update-engine.service, mask: true}]}", updates, `UPDATES="off"`},
		"daemon.json": {cloud + `write_files: [{path: /etc/docker/daemon.json, content: '{"log-driver": "journald", "seccomp-profile": "/etc/later.json"}'}]`,
			"/etc/docker/daemon.json", "journald"},
		"IDs": {butane + "passwd: {users: [{name: core, should_exist: false}, {name: a, ssh_authorized_keys: [" + publicKey + "]}, {name: b, uid: 1001, primary_group: users}]}",
			"/etc/passwd", "a:x:1002:1002:", "/etc/passwd", "b:x:1001:100:", "/etc/group", "wheel:x:27:\n"},
	} {
		t.Run(name, func(t *testing.T) {
			if problems := Check(Document{Name: "f", Text: []byte(c[0])}, applets).String(); problems != "" {
				t.Error(problems)
			}
			n := newNode(t)
			n.must(n.boot(c[0]))
			n.expect(c[1:]...)
			defer n.unchanged()()
			n.must(n.boot(cloud + "hostname: again")) // power was cut before the first boot completed
			n.expect(firstBootFlag, "file")
			if changes, err := n.Diff(t.Context(), Document{Text: []byte(c[0])}); err != nil || len(changes) > 0 {
				t.Errorf("applying it again: %v, %v\n%s", changes, err, &n.log)
			}
		})
	}
}

func TestBadConfigAppliesNothing(t *testing.T) {
	n := newNode(t)
	check := n.unchanged()
	for name, want := range map[string]string{"bad-packages.yaml": "f:3:1: packages", "bad-misspelt-key.bu": "f:6:7:", "bad-read-only-path.ign": "f:14:9:"} {
		if err := n.boot(sample(t, name)); !errors.Is(err, ErrRefused) {
			t.Errorf("%s: %v", name, err)
		}
		n.must(n.Complete())
		n.expect(noticeFile, want, firstBootFlag, "absent")
		check()
	}
	n.must(n.boot(cloud + "hostname: corrected"))
	n.expect("/etc/hostname", "corrected")
}

func TestOnlyTheFirstBootProvisions(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(""))
	n.expect(noticeFile, "nobody can log in")
	n.drive.Keys, n.drive.Hostname = []string{"junk", publicKey}, "given"
	n.must(n.boot(""))
	n.must(n.Complete())
	n.must(n.boot(cloud + "hostname: late"))
	n.expect("/etc/hostname", "given", "/var/home/core/.ssh/authorized_keys", "0600 1000:1000 <"+publicKey+"\n>", firstBootFlag, "absent")
}

func TestLostStateGetsOnlyAccess(t *testing.T) {
	n := newNode(t)
	n.write(stateLost, "")
	n.must(n.boot(sample(t, "ok-flatcar-docker.bu")))
	n.expect(keys+"core", publicKey, units+"count-boxes.service", "absent", firstBootFlag, "absent")
}

func TestRemoteContent(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case requests.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/child" && r.Header.Get("Token") == "t":
			_, _ = io.WriteString(w, butane+"storage: {files: [{path: /etc/a, mode: 0600}]}")
		case r.URL.Path == "/loop":
			_, _ = io.WriteString(w, butane+"ignition: {config: {replace: {source: 'https://"+r.Host+"/loop'}}}")
		case r.URL.Path == "/abc":
			_, _ = io.WriteString(w, "abc")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	config := fmt.Sprintf(butane+`ignition:
  security: {tls: {certificate_authorities: [{inline: %q}]}}
  config: {merge: [{source: "%[2]s/child", http_headers: [{name: Token, value: t}]}]}
storage: {files: [{path: /etc/a, contents: {source: "%[2]s/abc", verification: {hash: sha256-ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad}}}]}
`, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), server.URL)
	if report := Check(Document{Text: []byte(config)}, applets); report.Failed() || requests.Load() > 0 {
		t.Fatalf("the check made %d requests: %v", requests.Load(), report)
	}
	n := newNode(t)
	for _, c := range [][3]string{
		{"sha256-b", "sha256-c", "verification.hash: does not match"},
		{`/abc"`, `/none?secret"`, "/none: 404"},
		{"/child", "/loop", "nested 8 deep"},
		{"  security", "#", "unknown authority"},
	} {
		if err := n.boot(strings.Replace(config, c[0], c[1], 1)); err == nil || !strings.Contains(n.log.String(), c[2]) {
			t.Errorf("%q: %v\n%s", c, err, &n.log)
		}
	}
	n.must(n.boot(config))
	n.expect("/etc/a", "0600 0:0 <abc>")
}

func TestLocalFiles(t *testing.T) {
	d := Document{
		Text: []byte(butane + "passwd: {users: [{name: core, ssh_authorized_keys_local: [id.pub]}]}\nsystemd: {units: [{name: a.service, contents_local: ./unit}]}\n" +
			"storage: {trees: [{local: tree, path: /opt}], files: [{path: /opt/secret, mode: 0600}]}"),
		Files: fstest.MapFS{"id.pub": {Data: []byte(publicKey + "\r\n")}, "unit": {Data: []byte("[Unit]")}, "tree/bin/a": {Mode: 0o700}, "tree/secret": {Data: []byte("s")}},
	}
	n := newNode(t)
	text, err := d.Bundle(applets, n.Log)
	n.must(err)
	n.must(n.boot(string(text)))
	n.expect(keys+"core", publicKey+"\n>", units+"a.service", "<[Unit]>", "/var/opt/bin/a", "0755", "/var/opt/secret", "0600 0:0 <s>")
}

func TestRefusedConfigFailsHealthUntilOneIsApplied(t *testing.T) {
	n := newNode(t)
	_ = n.boot(butane + withAdmin + "mistake: 1")
	n.expect(refusedCheck, "false")
	err := n.apply(butane+"storage: {filesystems: [{device: /dev/none, format: ext4}]}", 0)
	if err == nil || !strings.Contains(n.log.String(), "a first boot again") {
		t.Errorf("%v\n%s", err, &n.log)
	}
	n.must(n.apply(butane+withAdmin, 0))
	n.expect(refusedCheck, "absent")
}
