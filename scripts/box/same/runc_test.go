//go:build full || node

package same

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestRuncOf has Debian's podman and containerd run a container with our runc.
func TestRuncOf(t *testing.T) {
	debian := filepath.Join(peers(t), "usr")
	s := startDockerd(t, debian+"/bin")
	corebox, err := filepath.Abs("../../../build/corebox")
	if err != nil {
		t.Fatal(err)
	}
	config := "[engine]\nconmon_path = [\"" + debian + "/bin/conmon\"]\nevents_logger = \"file\"\ncgroup_manager = \"cgroupfs\"\n"
	if err := os.WriteFile(filepath.Join(s.dir, "containers.conf"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	s.run("mkdir -p fs/bin && cp /bin/busybox fs/bin/sh && ln -s " + corebox + " runc")
	podman := "CONTAINERS_CONF=containers.conf " +
		"env -u DOCKER_CONFIG unshare --mount podman --root $PWD/root --runroot $PWD/run --tmpdir $PWD/tmp --runtime $PWD/runc "
	ctr := "ctr -a " + filepath.Dir(s.socket) + "/c.sock "
	for _, test := range []struct{ line, want string }{
		{podman + "run --rm --network none --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 --rootfs $PWD/fs sh -c 'echo out; exit 3'", "out\nexit: exit status 3\n"},
		{podman + "run -d --name up --network none --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 --rootfs $PWD/fs sh -c 'while :; do read x; done </dev/zero'", "ID\nexit: <nil>\n"},
		{podman + "exec up sh -c 'echo $$ >/inside; exit 4'", "exit: exit status 4\n"},
		{podman + "rm -f -t 0 up && test -s fs/inside", "up\nexit: <nil>\n"},
		{ctr + "run --rm --runc-binary $PWD/runc --rootfs $PWD/fs one /bin/sh -c 'echo out; exit 3'", "out\nexit: exit status 3\n"},
		{ctr + "run -d --runc-binary $PWD/runc --rootfs $PWD/fs up /bin/sh -c 'while :; do read x; done </dev/zero'", "exit: <nil>\n"},
		{ctr + "task exec --exec-id a up /bin/sh -c 'echo in'", "in\nexit: <nil>\n"},
		{ctr + "task pause up && " + ctr + "task ls | grep -c PAUSED; " + ctr + "task resume up", "1\nexit: <nil>\n"},
		{ctr + "task kill -s KILL up; until " + ctr + "task rm up 2>/dev/null; do sleep 0.1; done; " + ctr + "container rm up", "exit: <nil>\n"},
	} {
		if got := s.run(test.line); got != test.want {
			t.Errorf("%s\nprinted: %s\nwant: %s", test.line, got, test.want)
		}
	}
}

// TestRuncFlags asks Debian's runc and ours for help with each verb: we lack none of its flags.
func TestRuncFlags(t *testing.T) {
	flags := func(command ...string) []string {
		out, err := exec.Command(command[0], append(command[1:], "--help")...).Output()
		if err != nil {
			t.Fatal(command, err)
		}
		return regexp.MustCompile(`(?m)^ +--[a-z0-9-]+`).FindAllString(strings.ReplaceAll(string(out), "\n   --", "\n  --"), -1)
	}
	compared := 0
	for _, verb := range strings.Fields("create start run exec state kill delete list ps events pause resume update spec features checkpoint restore") {
		ours := flags("../../../build/corebox", "runc", verb)
		for _, flag := range flags(filepath.Join(peers(t), "usr/sbin/runc"), verb) {
			if compared++; !slices.Contains(ours, flag) {
				t.Errorf("runc %s lacks %s", verb, flag)
			}
		}
	}
	if compared < 80 {
		t.Errorf("only %d flags were found in runc's help", compared)
	}
}
