package vm_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/kv/tlsfile/tlstest"
)

// web makes a container of the image that comes on standard input, and starts it. It serves
// a page on port 8080 of the node, from every boot on.
const web = `set -e
box() { curl -sS --fail-with-body --unix-socket /run/docker.sock "$@"; }
box -H 'Content-Type: application/x-tar' --data-binary @- 'http://box/images/create?fromSrc=-&repo=web'
box --json '{"Image": "web", "Cmd": ["/busybox", "httpd", "-f", "-h", "/"], "ExposedPorts": {"80/tcp": {}},
	"HostConfig": {"PortBindings": {"80/tcp": [{"HostPort": "8080"}]}, "RestartPolicy": {"Name": "always"}}}' 'http://box/containers/create?name=web'
box -X POST http://box/containers/web/start
`

// container starts a container on the node.
func (n *node) container() {
	n.t.Helper()
	busybox, err := os.ReadFile("/usr/bin/busybox")
	if err != nil {
		n.t.Fatal(err)
	}
	var image bytes.Buffer
	archive := tar.NewWriter(&image)
	for name, data := range map[string][]byte{"busybox": busybox, "index.html": []byte("from a container")} {
		if err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(data))}); err != nil {
			n.t.Fatal(err)
		}
		if _, err := archive.Write(data); err != nil {
			n.t.Fatal(err)
		}
	}
	if err := archive.WriteHeader(&tar.Header{Name: "bin/sh", Typeflag: tar.TypeSymlink, Linkname: "/busybox"}); err != nil {
		n.t.Fatal(err)
	}
	if err := archive.Close(); err != nil {
		n.t.Fatal(err)
	}
	n.t.Logf("%s", n.pipe(image.Bytes(), web))
}

// page waits for the container's page.
func (n *node) page(t *testing.T) {
	t.Helper()
	if page := n.run("timeout 300 sh -c 'until curl -sf --max-time 20 http://localhost:8080; do sleep 0.5; done'"); page != "from a container" {
		t.Errorf("the container serves %q", page)
	}
}

// pod runs a container in a pod with the client of Kubernetes that comes on standard input,
// and prints its limits, as cgroups have them, and its page.
const pod = `set -e
cat >crictl && chmod +x crictl
pods() { ./crictl -r unix:///run/boxd/cri.sock -t 5m "$@"; }
echo '{"metadata": {"name": "web", "namespace": "default", "uid": "1"},
	"linux": {"security_context": {"namespace_options": {"network": 2}}}}' >pod.json # the node's: there is no CNI
echo '{"metadata": {"name": "web"}, "image": {"image": "web"}, "command": ["/busybox", "httpd", "-f", "-h", "/"],
	"linux": {"resources": {"memory_limit_in_bytes": 67108864, "unified": {"memory.high": "33554432"}}}}' >web.json
id=$(pods run --no-pull web.json pod.json 2>log) || { cat log; exit 1; }
pods exec -s $id /busybox cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory.high
pods exec -s $id /busybox wget -qO- http://localhost/index.html
pods rmp -fa >/dev/null
`

func (n *node) pod(t *testing.T) {
	t.Helper()
	crictl, err := os.ReadFile("../../../build/peers/cri/crictl")
	if err != nil {
		t.Fatalf("%v: scripts/box/peers/cri/build makes it", err)
	}
	if got := strings.Fields(string(n.pipe(crictl, pod))); strings.Join(got, " ") != "67108864 33554432 from a container" {
		t.Errorf("the pod says %q", got)
	}
}

// limited looks whether the disk of a container ends where it is told to.
func (n *node) limited(t *testing.T) {
	t.Helper()
	output, err := n.try("box run --rm --network none --storage-opt size=20M web /busybox sh -c '/busybox df -k /; /busybox dd if=/dev/zero of=/big bs=1M count=40'")
	if err == nil || !strings.Contains(output, " 20480 ") || !strings.Contains(output, "quota exceeded") && !strings.Contains(output, "No space left") {
		t.Errorf("40 MB went to a disk of 20: %v\n%s", err, output)
	}
}

// scoped has systemd keep the log of a container, and the cgroup of another one, and asks how much
// a container had to wait.
const scoped = `set -e
box run --log-driver journald --name logged --network none web /busybox echo into the journal >/dev/null
become journalctl --sync
become journalctl -o cat CONTAINER_NAME=logged
box logs logged
box rm logged >/dev/null
mkdir -p bundle/rootfs
cd bundle
box export web | tar -x -C rootfs
runc spec
jq '.process.args = ["/busybox", "sleep", "1000"] | .process.terminal = false' config.json >new
mv new config.json
become runc --systemd-cgroup run --detach scoped </dev/null >log 2>&1 || cat log
cat /proc/$(become runc state scoped | jq .pid)/cgroup
become systemctl is-active runc-scoped.scope
become runc delete --force scoped
box inspect web | jq -c '.[0].Pressure | keys'
`

func (n *node) scoped(t *testing.T) {
	t.Helper()
	want := "into the journal\ninto the journal\n0::/system.slice/runc-scoped.scope\nactive\n[\"cpu\",\"io\",\"memory\"]"
	if output, err := n.try(scoped); err != nil || strings.TrimSpace(output) != want {
		t.Errorf("with systemd: %q, %v; want %q", output, err, want)
	}
}

// mighty asks for what only a machine with cgroup v2 and all capabilities gives, and finds a container
// by its name with the node's own modules for the firewall.
const mighty = `set -e
box network create lan >/dev/null
box run -d --name mighty --network lan -p 5300:53/udp --privileged --ulimit memlock=-1 --oom-score-adj -700 web /busybox sleep 1000 >/dev/null
box update --cpu-shares 2 --memory 64m --pids-limit 30 mighty >/dev/null
box exec mighty /busybox sh -c 'ulimit -l; cat /proc/1/oom_score_adj; ls /dev/vda; cd /sys/fs/cgroup; cat cpu.weight memory.max pids.max; nslookup mighty.lan >/dev/null'
box exec web /busybox cat /proc/1/oom_score_adj
box rm -f mighty >/dev/null
box network rm lan >/dev/null
become journalctl -o cat -u boxd | grep -E 'level=(warn|error)' || :
`

func (n *node) mighty(t *testing.T) {
	t.Helper()
	want := "unlimited -700 /dev/vda 1 67108864 30 0"
	if output, err := n.try(mighty); err != nil || strings.Join(strings.Fields(output), " ") != want {
		t.Errorf("with all privileges: %q, %v; want %q", output, err, want)
	}
}

// tcp has boxd listen to the network as well, from its next start on, which is now.
const tcp = `become tee /run/systemd/system/boxd.service.d/tcp.conf >/dev/null <<'END'
[Service]
ExecStart=
ExecStart=/usr/bin/boxd -H fd:// -H tcp://0.0.0.0:2376 --tlsverify --tlscacert /run/tls/ca.pem --tlscert /run/tls/cert.pem --tlskey /run/tls/key.pem --cgroup-parent /system.slice/boxd.service/containers
END
become systemctl daemon-reload
become systemctl restart boxd
`

// outside has Debian's docker run a container on the node, over ssh and over TCP with
// certificates. The engine is started again in between, which the containers do not notice.
func (n *node) outside(t *testing.T) {
	t.Helper()
	dir, peers := t.TempDir(), "../../../build/peers/docker/usr/bin"
	ssh := "#!/bin/sh\nexec /usr/bin/ssh -F " + filepath.Join(filepath.Dir(n.key), "ssh-config") + " \"$@\"\n"
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o755); err != nil {
		t.Fatal(err)
	}
	docker := func(env []string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(peers, "docker"), args...)
		cmd.Env = append([]string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir}, env...)
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("docker %q: %v\n%s", args, err, output)
		}
		return strings.TrimSpace(string(output))
	}
	over := []string{"DOCKER_HOST=ssh://corebox"}
	docker(over, "load", "-i", "../../../build/container.tar")
	if output := docker(over, "run", "--rm", "--hostname", "inside", "corebox", "hostname"); output != "inside" {
		t.Errorf("docker over ssh: %q", output)
	}
	since := docker(over, "inspect", "-f", "{{.State.StartedAt}}", "web")

	ca := tlstest.New(t)
	cert, key := ca.Issue("docker", "127.0.0.1")
	script := "set -e\nbecome mkdir -p /run/tls /run/systemd/system/boxd.service.d\n"
	for name, from := range map[string]string{"ca.pem": ca.File, "cert.pem": cert, "key.pem": key} {
		data, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
		script += "become tee /run/tls/" + name + " >/dev/null <<'END'\n" + string(data) + "END\n"
	}
	n.pipe([]byte(script+tcp), "sh")
	port, err := n.Port(2376)
	if err != nil {
		t.Fatal(err)
	}
	over = []string{fmt.Sprintf("DOCKER_HOST=tcp://127.0.0.1:%d", port), "DOCKER_TLS_VERIFY=1", "DOCKER_CERT_PATH=" + dir}
	if again := docker(over, "inspect", "-f", "{{.State.StartedAt}}", "web"); again != since {
		t.Errorf("the container runs since %s, did since %s", again, since)
	}
}
