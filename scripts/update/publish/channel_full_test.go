//go:build full

package main

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var worldDir = flag.String("world", "", "absolute path of a directory in which TestChannel leaves its files and its node")

// The owner's commits have an older version of this module than go.mod, whose version is the fix. One package imports it.
const (
	vulnerableModule   = "github.com/pin/tftp/v3"
	vulnerableVersion  = "v3.0.0"
	vulnerableFunction = "NewServer"
)

// A world has an owner's clone, a web server with the name updates.test, and a user's Debian.
type world struct {
	t   *testing.T
	dir string
}

// withoutSources stands in for apt-get. It spares the test 400 MB of source code, which not every mirror has.
const withoutSources = `#!/bin/sh
[ "$3" = source ] || exec /usr/bin/apt-get "$@"
echo "$6" >stand-in
`

// prelude defines the steps. The clones share nothing but caches of downloads and of Go.
const prelude = `
mount --bind "$W/hosts" /etc/hosts
export GOPROXY=file://$W/proxy,$(go env GOPROXY)
in_new_clone() {
	cd "$W"; rm -rf runner; git clone -q owner runner; cd runner
	mkdir -p build "$W/apt" "$W/apt-arm64"; ln -s "$W/apt" "$W/apt-arm64" build
	PATH=$W/bin:$PATH "$@"
}
job() { COREBOX_PUBLISH_KEYS=$(cat "$W/keys/$1.secret") in_new_clone make "$1"; }
interrupt_at() { # ends a command, and all that it has started, when it prints a line that contains $1
	set -m
	(trap : TERM; group=$BASHPID; "${@:2}" 2>&1 | (trap '' TERM; while IFS= read -r line; do echo "$line"; [[ $line != *"$1"* ]] || kill -- -$group; done)) &
	wait $!
}
commit() { git -C "$W/owner" add -A; git -C "$W/owner" -c user.name=Owner -c user.email=owner@example.org commit -qm "$1"; }
user() {
	cp "$W/hosts" "$W/debian/etc/hosts"
	mount --rbind /dev "$W/debian/dev"; mount --rbind /proc "$W/debian/proc"; mount --bind "$W/site" "$W/debian/srv"
	chroot --userspec nobody:nogroup "$W/debian" env -i HOME=/tmp PATH=/tmp/.local/bin:/usr/bin sh -ec "cd; $1"
}
`

// run shows the output as it comes. It compresses lightly, and builds one client of the three.
func (w world) run(script, pattern string) {
	w.t.Helper()
	w.t.Logf("%s: %s", time.Now().Format(time.TimeOnly), script)
	cmd := exec.CommandContext(context.WithoutCancel(w.t.Context()), "unshare", "--mount", "bash", "-ec", prelude+script)
	inherited := slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(COREBOX_(RELEASE|BOOT|PUBLISH)_|UPDATE_|MAKE|FLAVOR=|EXTRA=|EXTENSIONS=)`).MatchString)
	cmd.Env = append(inherited, "W="+w.dir, "MODULE="+vulnerableModule, "ZSTD_CLEVEL=1", "CLIENTS=darwin-arm64", "VULNDB="+w.dir+"/vulndb")
	cmd.Dir = "../../.."
	var output bytes.Buffer
	cmd.Stdout = io.MultiWriter(&output, w.t.Output())
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil {
		console, _ := os.ReadFile(w.dir + "/runner/build/logs/publish.log")
		w.t.Fatalf("%v; the job's last console:\n%s", err, console[max(0, len(console)-4000):])
	}
	if !regexp.MustCompile(pattern).Match(output.Bytes()) {
		w.t.Fatalf("the output above does not match %q", pattern)
	}
}

// TestChannel goes from an owner's first command to a stranger's node, which runs the fix of a
// vulnerability although nobody has committed or typed anything for that. With -world, -run and
// -skip can repeat a step that has failed, and go on from there.
func TestChannel(t *testing.T) {
	need.Root(t)
	w := world{t, cmp.Or(*worldDir, t.ArtifactDir())}
	w.serve()
	if *worldDir == "" {
		t.Cleanup(func() { w.run(`[ ! -e "$W/debian/tmp/.local/state" ] || user 'corebox vm destroy'`, "") })
	}
	for _, step := range []struct {
		name string
		take func(world)
	}{
		{"setup", world.setUp}, {"interrupt", world.interruptFirstJob}, {"resume", world.resumeFirstJob}, {"downloads", world.checkDownloads},
		{"debian", world.installDebian}, {"install", world.installTools}, {"boot", world.bootNode},
		{"fix", world.shipFix}, {"rebuild", world.rebuildFix}, {"update", world.awaitFix},
		{"renew", world.renew}, {"pause", world.pause},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.take(world{t, w.dir}) }) {
			return
		}
	}
}

func (w world) serve() {
	address := fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250))
	listener, err := net.Listen("tcp", address+":80")
	require.NoError(w.t, err)
	server := http.Server{Handler: http.FileServer(http.Dir(w.dir + "/site"))}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	w.t.Cleanup(func() { require.NoError(w.t, server.Close()) })
	writeAll(w.t, w.dir, map[string]string{"hosts": contentOf(w.t, "/etc/hosts") + "\n" + address + " updates.test\n", "bin/apt-get": withoutSources})
}

func (w world) setUp() {
	writeAll(w.t, w.dir+"/vulndb/index", map[string]string{"db.json": `{"modified": "2000-01-01T00:00:00Z"}`, "modules.json": "[]"})
	// This proxy hides Go's newer patch releases, with which everything would be compiled again.
	writeAll(w.t, w.dir+"/proxy", map[string]string{"golang.org/toolchain/@v/list": "v0.0.1-" + runtime.Version() + ".linux-amd64\n"})
	w.run(`git init -q "$W/owner"; [ ! -d build/apt ] || cp -a --reflink=auto build/apt/. "$W/apt"
		git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$W/owner"
		cd "$W/owner"; rm -f rootfs/publisher.json; echo 1.0.0 >VERSION; go get "$MODULE@`+vulnerableVersion+`"
		COREBOX_RELEASE_PASSPHRASE_ROOT=offline make publisher URL=http://updates.test TO="$W/site" KEYS="$W/keys" PLATFORMS=x86-64/default
		rm -r "$W/keys/offline"; mv "$W/keys/online" "$W/keys/away"
		sed -i 's/"3d"/"0s"/; s/"10%.*"/""/; s/"keep"/"extensions": ["network"], &/' rootfs/publisher.json; commit 'Set up the channel'`, "Commit it")
}

func (w world) interruptFirstJob() {
	w.run("umask 077; interrupt_at 'Signing 1.0.0' job publish", `(?s)under Secure Boot.*Publishing 1\.0\.0 on beta.*Signing 1\.0\.0`)
}

func (w world) resumeFirstJob() {
	w.run(`echo 'More words.' >>"$W/owner/README.md"; commit 'Change the manual'; umask 077; job publish`,
		`(?s)Signing 1\.0\.0.*1\.0\.0 is up to date.*Promoting 1\.0\.0 to stable`)
}

func (w world) checkDownloads() {
	w.run(`find "$W/site" ! -perm -o=r ! -name .lock`, "^$") // a web server is another user
	w.run(`cd "$W/site"; cat index.html; cd $(mktemp -d -p "$W"); ln -s "$W"/site/files/*/* .
		openssl pkeyutl -verify -pubin -inkey "$W/site/targets.pem" -rawin -in SHA256SUMS -sigfile SHA256SUMS.sig; sha256sum -c SHA256SUMS`,
		`(?s)Verified Successfully.*darwin-arm64\.tar\.gz: OK.*secure-boot\.raw\.zst: OK.*\.iso: OK.*\.spdx\.json: OK.*\.deb: OK.*glibc_.*linux_6\S*\.source\.tar: OK.*provenance\.json: OK.*wireguard_\S*\.source\.tar: OK`)
}

// installDebian gives the user a host without a compiler.
func (w world) installDebian() {
	w.run(`mmdebstrap --quiet --variant=essential --dpkgopt=force-unsafe-io --include=curl,openssh-client,ovmf,qemu-system-x86,qemu-utils bookworm "$W/debian"`, "")
}

func (w world) installTools() {
	w.run(`user '! command -v cc go git make; curl -fsSL http://updates.test/install.sh | sh'`, "installed corebox in /tmp/.local/bin")
}

// nodeConfig names an extension, shortens the waits, and gives the site's name the address that `vm up --serve` has.
const nodeConfig = `#cloud-config
write_files:
- {path: /etc/hosts, append: true, content: "10.0.2.100 updates.test\n"}
- {path: /etc/corebox/update.conf.d/soon.conf, content: "CHECK_INTERVAL=30s\nREBOOT_DELAY=0s\n"}
- {path: /etc/corebox/extensions.d/mine.conf, content: network}
`

func (w world) bootNode() {
	writeAll(w.t, w.dir, map[string]string{"debian/node.yaml": nodeConfig})
	w.run(`user 'corebox vm up --offline --serve /srv --config /node.yaml --timeout 40m; corebox vm ssh updatectl status'`,
		`(?s)downloading corebox-1\.0\.0\.qcow2 \[#{25}\] 100%.*running +1\.0\.0`)
	w.checkNodeRuns(vulnerableVersion)
}

// checkNodeRuns reads the build information of the program that the node's daemons run.
func (w world) checkNodeRuns(moduleVersion string) {
	w.run(`user 'corebox vm ssh "sudo grep -a ^dep.`+vulnerableModule+` /proc/\$(systemctl show -P MainPID sshd)/exe"'`,
		`(?m)^dep\t`+regexp.QuoteMeta(vulnerableModule+"\t"+moduleVersion+"\t"))
}

// fixedVersion is the module's in this checkout, which is not the owner's.
func (w world) fixedVersion() string {
	output, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}", vulnerableModule).Output()
	require.NoError(w.t, err)
	return strings.TrimSpace(string(output))
}

func (w world) shipFix() {
	fixed := w.fixedVersion()
	database := vulnerabilityDB{w.t, w.dir + "/vulndb", map[string][]string{}}
	database.report("GO-2000-0001", vulnerableModule, vulnerableFunction, "0", strings.TrimPrefix(fixed, "v"))
	change := regexp.QuoteMeta(vulnerableModule + " " + vulnerableVersion + " -> " + fixed)
	w.run("job publish; git diff --exit-code go.mod go.sum",
		`(?s)Changed since 1\.0\.0.*`+change+`.*Updating a node from 1\.0\.0.*under Secure Boot.*Signing 1\.0\.1.*Promoting 1\.0\.1 to stable`)
	w.run(`. "$W/keys/env"; "$W/debian/tmp/.local/bin/updatectl" release list | grep vulnerable`, `^(1\.0\.0.* is vulnerable to GO-2000-0001\n)+$`)
}

func (w world) rebuildFix() {
	w.run("in_new_clone make rebuild VERSION=1.0.1", `1\.0\.1 is what its source builds`)
}

func (w world) awaitFix() {
	w.run(`user 'timeout 40m sh -c "until corebox vm ssh updatectl status 2>/dev/null | grep -q \"^running  *1.0.1.*good\"; do sleep 10; done" || true
		corebox vm ssh "updatectl status; updatectl history; wg --version"'`, `(?s)running +1\.0\.1.*from a delta.*wireguard-tools`)
	w.checkNodeRuns(w.fixedVersion())
	w.run(`user 'corebox vm destroy'`, "")
}

func (w world) renew() { w.run("job renew", "serves the metadata that was uploaded") }

func (w world) pause() {
	w.run(`mv "$W/keys/away" "$W/keys/online"; (. "$W/keys/env"; "$W/debian/tmp/.local/bin/updatectl" release pause 1.0.1)
		! job publish`, `cannot build or promote unattended while 1\.0\.1.* is paused`)
}
