//go:build full

package vm_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestPairs takes each production node of the scenarios through its events. After each event the operator can
// log in, all that was written before it is there, every feature works, and the node is healthy.
// `-run TestPairs/secure/power_cut` selects a node and an event.
func TestPairs(t *testing.T) {
	t.Parallel()
	actions := map[event]func(subject){
		anUpdate: subject.update, aFallback: subject.fallback, aKeyRotation: subject.rotateKeys, aRetiredKey: subject.retireKey,
		aPowerCut: subject.powerCut, aWrongClock: subject.wrongClock, aRescueBoot: subject.rescueBoot,
		noMemory: subject.exhaustMemory, noInodes: subject.exhaustInodes, noSpace: subject.exhaustSpace, otherHogs: subject.otherHogs,
		aFlush: subject.flushRuleset, aLostLink: subject.loseLink, aConfinedLoad: subject.confinement,
	}
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			first := newSubject(t, scenario.features)
			for _, e := range scenario.events {
				t.Run(string(e), func(t *testing.T) {
					s := subject{first.in(t), first.history}
					began := time.Now()
					defer func() { t.Logf("took %v; failed: %v", time.Since(began).Round(time.Second), t.Failed()) }()
					s.write(e)
					actions[e](s)
					s.isIntact()
				})
			}
		})
	}
}

// A subject is the node of a scenario, for use in one test or subtest.
type subject struct {
	*node
	*history
}

// A history is what a test knows about its node.
type history struct {
	features    []feature
	lab         *lab.Lab
	running     string // the version
	releases    int
	address     string
	written     string // what each place of the data holds
	volume      string // the directory of the container's volume
	recoveryKey string
}

func (h *history) has(f feature) bool { return slices.Contains(h.features, f) }

// The container web has two published ports, of which the firewall allows one.
const (
	allowedPort = 8080
	closedPort  = 8081
)

func newSubject(t *testing.T, features []feature) subject {
	h := &history{features: features, lab: lab.New(t, "../../.."), running: "1.0.0", address: "10.0.2.15"}
	h.lab.Production = true
	config := vm.Config{
		BIOS: h.has(withBIOS), SecureBoot: h.has(withSecureBoot), TPM: h.has(withEncryption), DiskSize: "5G",
		Servers: h.lab.Servers(), Ports: map[int]int{allowedPort: 0, closedPort: 0},
		Args: fwCfg(writeConfig(t, filepath.Join(t.TempDir(), "config"), h.config(t))),
	}
	if h.has(withSecureBoot) {
		config.Image = filepath.Join(t.TempDir(), "signed.raw")
		h.lab.AddSigned(h.running, nil, "--channel", "stable", "--disk", config.Image)
	} else {
		config.Image = h.lab.Disk(h.running)
		config.Cmdline = "sysctl.kernel.threads-max=1200" // so that a fork bomb runs out of PIDs before memory
	}
	if h.has(withDataDisk) {
		_, disk := blankDisk(t, "data", 100<<20, "")
		config.Args = append(config.Args, disk...)
	}
	s := subject{boot(t, config), h}
	if s.has(withEncryption) {
		s.reports(`13-recovery-key.*Nobody has saved`)
		s.recoveryKey = s.run("sudo nodectl state recovery-key")
	}
	if s.has(withCluster) {
		// An emulated guest can stand still for 20 seconds when it first reuses the pages of its programs.
		s.run("sudo nodectl init --subnet 10.0.2.0/24 && sudo nodectl settings --heartbeat 15s")
	}
	s.container()
	s.run(fmt.Sprintf("docker rm -f web && docker run -d --name web --restart always --stop-signal KILL -p %d:80 -p %d:80 -v data:/data web /busybox httpd -f -h /",
		allowedPort, closedPort))
	s.volume = s.run("docker volume inspect -f '{{.Mountpoint}}' data")
	return s
}

// config merges one config for each feature that needs one.
func (h *history) config(t *testing.T) string {
	var parts []string
	if h.has(withFirewall) {
		rules := fmt.Sprintf("allow tcp 22,%d\n", allowedPort)
		parts = append(parts, fmt.Sprintf("%sstorage: {files: [{path: /etc/corebox/firewall.conf, contents: {inline: %q}}]}\n", butaneHeader, rules))
	}
	if h.has(withArguments) {
		parts = append(parts, butaneHeader+"kernel_arguments: {should_exist: [consoleblank=60]}\n")
	}
	if h.has(withExtension) {
		bake := exec.Command("sh", "-c", bakeExtension)
		bake.Dir = t.TempDir()
		command(t, bake)
		image := readConfig(t, filepath.Join(bake.Dir, "greeter.raw"))
		parts = append(parts, fmt.Sprintf(extensionConfig, base64.StdEncoding.EncodeToString([]byte(image))))
	}
	const mount = "filesystems: [{device: %s, format: ext4, path: /srv/data, with_mount_unit: true}]"
	if h.has(withDataDisk) && h.has(withEncryption) {
		const volume = "luks: [{name: data, device: /dev/disk/by-id/virtio-data, clevis: {tpm2: true}}]"
		parts = append(parts, butaneHeader+"storage: {"+volume+", "+fmt.Sprintf(mount, "/dev/mapper/data")+"}\n")
	} else if h.has(withDataDisk) {
		parts = append(parts, butaneHeader+"storage: {"+fmt.Sprintf(mount, "/dev/disk/by-id/virtio-data")+"}\n")
	}
	if h.has(withEncryption) {
		parts = append(parts, butaneHeader+"boot_device: {luks: {tpm2: true}}\npasswd: {users: [{name: core, ssh_authorized_keys: ["+sampleKey+"]}]}\n")
	}
	return merging(parts...)
}

// files are the places of the data, beside the store and a volume.
func (h *history) files() []string {
	files := []string{"/etc/events", "/var/events"}
	if h.has(withDataDisk) {
		files = append(files, "/srv/data/events")
	}
	return files
}

// write adds the name of an event to the data.
func (s subject) write(e event) {
	s.t.Helper()
	s.written += string(e) + ";"
	s.eventually(fmt.Sprintf("echo '%s' | tee %s %s/events && sync && kvctl put /events '%[1]s'",
		s.written, strings.Join(s.files(), " "), s.volume), "OK$")
}

// eventually repeats a script as root, with a new login each time, until it succeeds and its output matches.
func (n *node) eventually(script, pattern string) string {
	n.t.Helper()
	began := time.Now()
	for reported := began; ; time.Sleep(3 * time.Second) {
		login := n.client("ssh", "-o", "ConnectTimeout=120", "-o", "ServerAliveInterval=60", "corebox", "sudo sh -e")
		login.Stdin = strings.NewReader(script)
		output, err := login.CombinedOutput()
		text := strings.TrimSpace(string(output))
		if err == nil && regexp.MustCompile(pattern).MatchString(text) {
			return text
		}
		if time.Since(began) > 10*time.Minute {
			n.t.Fatalf("on the node, %s: want %q, got (%v):\n%s", script, pattern, err, text)
		}
		if time.Since(reported) > time.Minute {
			n.t.Logf("still waiting for %s to print %q (%v):\n%s", script, pattern, err, text)
			reported = time.Now()
		}
	}
}

// awaitLogin is for a boot that is not blessed. sshd starts before logins are permitted.
func (n *node) awaitLogin() {
	n.t.Helper()
	n.expect(`Started .*sshd\.service`)
	n.eventually("true", "")
}

// reports checks that the node calls itself unhealthy, and why.
func (s subject) reports(pattern string) {
	s.t.Helper()
	output, err := s.try("sudo nodectl health")
	if err == nil || !regexp.MustCompile(pattern).MatchString(output) {
		s.t.Errorf("nodectl health does not fail with %q (%v):\n%s", pattern, err, output)
	}
}

// isIntact has what must hold after every event.
func (s subject) isIntact() {
	s.t.Helper()
	checks := []struct {
		feature         feature // "" for all nodes
		script, pattern string
	}{
		// This is the last to hold after an event, so it comes first, and ends the script before the costly ones.
		{withCluster, "nodectl nodes | grep -E 'corebox +" + regexp.QuoteMeta(s.address) + " +healthy' || { nodectl nodes; exit 1; }", ""},
		{"", "nodectl status", `running +` + regexp.QuoteMeta(s.running) + `\b`},
		{"", "cat " + strings.Join(s.files(), " ") + "; kvctl get /events --print-value-only; curl -fsS localhost:8080/data/events",
			fmt.Sprintf(`(\n%s){%d}\n`, regexp.QuoteMeta(s.written), len(s.files())+2)},
		{withBIOS, "test ! -e /sys/firmware/efi", ""},
		{withSecureBoot, "updatectl secure-boot status", "Secure Boot is on"},
		{withEncryption, "nodectl state encryption", "the TPM has unlocked it"},
		{withFirewall, "nodectl firewall", "drop everything else"},
		{withExtension, "greet; cat /run/greeter/said; systemctl is-active greeter", "hello"},
		{withDataDisk, "grep -o ' /var/srv/data ext4 rw' /proc/mounts", ""},
		{withArguments, "grep -q consoleblank=60 /proc/cmdline; nodectl status", "kernel arguments: with consoleblank=60"},
		{"", "nodectl health; echo failed: $(systemctl --failed --no-legend --plain)", `failed:$`},
	}
	script, pattern := "", "(?s)"
	for _, check := range checks {
		if check.feature == "" || s.has(check.feature) {
			script, pattern = script+check.script+"\n", pattern+".*"+check.pattern
		}
	}
	s.eventually(script, pattern)
	if page, err := s.fetch(allowedPort, 2*time.Minute); page != s.written {
		s.t.Errorf("from outside, the container serves %q, %v", page, err)
	}
	if _, err := s.fetch(closedPort, 3*time.Second); s.has(withFirewall) && err == nil {
		s.t.Error("a port that the firewall does not allow is open")
	}
}

// fetch asks the container for the data, from outside the node.
func (s subject) fetch(port int, timeout time.Duration) (string, error) {
	forwarded, err := s.Port(port)
	s.must(err)
	client := http.Client{Timeout: timeout}
	response, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/data/events", forwarded))
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	return strings.TrimSpace(string(page)), err
}
