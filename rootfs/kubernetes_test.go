//go:build full

package rootfs_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const staticPod = `apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers:
  - name: web
    image: web:1
    command: [/busybox, httpd, -f, -h, /www]
    volumeMounts: [{name: www, mountPath: /www}]
    ports: [{containerPort: 80, hostPort: 8088}]
    resources: {limits: {memory: 64Mi}}
  volumes: [{name: www, hostPath: {path: /var/srv}}]
`

// TestKubeletNode boots the example of docs/kubernetes.md. scripts/kubernetes runs the control plane.
func TestKubeletNode(t *testing.T) {
	t.Parallel()
	programs, www := strings.TrimSpace(command(t, exec.Command("../scripts/kubernetes/fetch"))), t.TempDir()
	command(t, exec.Command("cp", programs+"/kubeadm", programs+"/kubelet", programs+"/kubectl", www))
	command(t, exec.Command("tar", "-C", "/bin", "-cf", www+"/web.tar", "busybox"))
	writeConfig(t, www+"/web.yaml", staticPod)
	config := regexp.MustCompile(`https://\S+/`).ReplaceAllString(readConfig(t, "../docs/kubernetes.bu"), "http://10.0.2.100/")

	v := newVMs(t, t.TempDir())
	v.want("node1: ready$", "up", "--quiet", "--offline", "--accel", "tcg", "--cpus", "2", "--serve", www, "--config", writeConfig(t, filepath.Join(t.TempDir(), "node.bu"), config))
	root := func(pattern, script string) string {
		t.Helper()
		return v.want(pattern, "ssh", "sudo sh -ec '"+script+"'")
	}
	// kubeadm and the kubelet take the node's address from a default route, which an offline node lacks.
	root("", `ip route add default via 10.0.2.2
		mkdir -p /etc/docker; echo "{\"cri-default-bridge\": true}" >/etc/docker/daemon.json; systemctl restart boxd
		curl -fsS http://10.0.2.100/web.tar | box import - web:1
		for image in $(kubeadm config images list --config /etc/kubernetes/kubeadm.yaml); do box tag web:1 $image; done`)
	t.Log(root("", `kubeadm init --config /etc/kubernetes/kubeadm.yaml \
		--skip-phases control-plane,wait-control-plane,upload-config,upload-certs,mark-control-plane,bootstrap-token,kubelet-finalize,addon,show-join-command`))
	root(`^served by a pod\n67108864\n/usr/libexec/kubernetes/kubelet-plugins/volume/exec$`, `echo served by a pod >/var/srv/index.html
		curl -fsS -o /etc/kubernetes/manifests/web.yaml http://10.0.2.100/web.yaml
		timeout 900 sh -c "until curl -fs http://10.0.2.11:8088/; do sleep 5; done" || { journalctl -n 60 -u kubelet -u boxd; exit 1; }
		cat /sys/fs/cgroup/kubepods/burstable/pod*/memory.max
		ls -d /usr/libexec/kubernetes/kubelet-plugins/volume/exec`)
}
