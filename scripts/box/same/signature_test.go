//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCosign signs images in Debian's registry with the real cosign, in both of its formats,
// and lets boxd pull those alone.
func TestCosign(t *testing.T) {
	bin := filepath.Join(peers(t), "cosign/bin")
	if _, err := os.Stat(bin + "/cosign"); err != nil {
		t.Fatal("there is no cosign: scripts/box/peers/build fetches it, for which it needs micromamba")
	}
	dir := t.TempDir()
	policy := filepath.Join(dir, "policy.json")
	s := startBoxd(t, "cosign", boxAsDocker(t)+":"+bin, "--signature-policy", policy)
	for name, text := range map[string]string{
		policy:                             `{"default": [{"type": "sigstoreSigned", "keyPath": "` + s.dir + `/cosign.pub"}], "transports": {"docker-archive": {"": [{"type": "insecureAcceptAnything"}]}}}`,
		filepath.Join(dir, "registry.yml"): "version: 0.1\nstorage: {filesystem: {rootdirectory: " + dir + "/registry}}\nhttp: {addr: '127.0.0.1:5000'}\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	start(t, dir, s.command(filepath.Join(peers(t), "usr/bin/docker-registry"), "serve", filepath.Join(dir, "registry.yml")))
	const sign = "COSIGN_PASSWORD= cosign sign -y --key cosign.key --use-signing-config=false --tlog-upload=false "
	for _, step := range []struct{ line, want string }{
		{"until curl -s localhost:5000; do sleep 0.1; done; COSIGN_PASSWORD= cosign generate-key-pair", "exit: <nil>"},
		{busybox, "exit: <nil>"},
		{"for i in old new none; do docker commit --change \"LABEL for=$i\" $(docker create busybox true) localhost:5000/$i && docker push -q localhost:5000/$i && docker rmi localhost:5000/$i; done", "exit: <nil>"},
		{sign + "--new-bundle-format=false localhost:5000/old", "exit: <nil>"},
		{sign + "localhost:5000/new", "exit: <nil>"},
		{"docker pull -q localhost:5000/old", "exit: <nil>"},
		{"docker pull -q localhost:5000/new", "exit: <nil>"},
		{"docker pull -q localhost:5000/none", "the signature policy refuses it: it has no signature"},
		{"docker run --rm localhost:5000/none true", "the signature policy refuses it"},
	} {
		if got := s.run(step.line); !strings.Contains(got, step.want) {
			t.Fatalf("%s\n%s\nwant: %s", step.line, got, step.want)
		}
	}
}
