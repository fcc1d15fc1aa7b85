package runc_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestFlags tries the flags that change a container or a process in it. Each line is for a shell,
// in which $R is runc and $ID a container that runs.
func TestFlags(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	id := "corebox-test-" + filepath.Base(filepath.Dir(dir))
	shell := func(line string) string {
		cmd := exec.Command("/bin/sh", "-c", line)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "R=runc --root "+dir+"/state", "ID="+id)
		out, _ := cmd.CombinedOutput() // what it prints tells
		return string(out)
	}
	bundle(t, dir+"/long", "exec /bin/busybox sleep 100000")
	bundle(t, dir+"/once", "echo fds $LISTEN_FDS; echo third >&3")
	shell("$R run -d -b long $ID >/dev/null 2>&1")
	defer shell("$R delete -f $ID; $R delete -f $ID-2")
	for _, test := range []struct{ line, want string }{
		{"$R run -b once --preserve-fds 1 --no-pivot --no-new-keyring $ID-2 3>&1", "fds\nthird\n"},
		{"LISTEN_FDS=1 LISTEN_PID=$$ exec $R run -b once $ID-2 3>&1", "fds 1\nthird\n"},
		{"$R --log log run -b once --preserve-fds 1 $ID-2", "cannot pass on the file descriptor 3"},
		{"$R run -b once --keep $ID-2; $R state $ID-2", `"stopped"`},
		{"$R exec -e LIST=a,b $ID -- busybox env", "LIST=a,b\n"},
		{"$R exec -u 7:8 -g 9 -g 10 $ID busybox id -G", "8 9 10\n"},
		{"$R exec -c CAP_KILL $ID busybox grep CapEff /proc/self/status", "0000000000000020\n"},
		{"$R exec --no-new-privs=false $ID busybox grep NoNewPrivs /proc/self/status", "0\n"},
		{"$R exec --cgroup .. $ID busybox true", "bad sub cgroup path"},
		{"$R exec --pidfd-socket nowhere $ID busybox true", "cannot send the pidfd"},
		{"$R pause $ID; $R exec $ID busybox true; $R resume $ID", "it is paused"},
		{"$R update --cpu-quota 50000 --cpu-burst 1234 $ID; $R exec $ID busybox sh -c 'cd /sys/fs/cgroup; cat cpu*/*burst* *burst*'", "1234\n"},
		{"$R update --l3-cache-schema L3:0=f $ID", "created without linux.intelRdt"},
		{"mkdir own; $R spec --rootless -b own; cat own/config.json", `"uidMappings"`},
		{"$R --rootless perhaps list", "use true, false or auto"},
		{`$R update --memory 32m --memory-swap 32m $ID; $R events --interval 1h $ID | {
			read first; $R exec $ID busybox dd if=/dev/zero of=/dev/null bs=100M count=1; timeout 60 head -n 1; $R delete -f $ID; }`, `"type":"oom"`},
	} {
		if got := shell(test.line); !strings.Contains(got, test.want) {
			t.Errorf("%s\nprinted: %s\nwant: %s", test.line, got, test.want)
		}
	}
}
