//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestCrictl runs Kubernetes' own client on boxd, through a shell. Each line has to print
// what the expression says.
func TestCrictl(t *testing.T) {
	crictl, err := filepath.Abs("../../../build/peers/cri/crictl")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(crictl); err != nil {
		t.Fatalf("%v: scripts/box/peers/cri/build makes it", err)
	}
	s := startBoxd(t, "crictl", boxAsDocker(t), "--cri-default-bridge")
	s.path = s.dir + ":" + s.path
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	socket := "unix://" + filepath.Dir(s.socket) + "/run/cri.sock"
	write("crictl.yaml", "runtime-endpoint: "+socket+"\nimage-endpoint: "+socket+"\ntimeout: 60\n")
	write("crictl", "#!/bin/sh\nexec "+crictl+" -c crictl.yaml \"$@\"\n")
	write("pod.json", `{"metadata":{"name":"web","namespace":"shop","uid":"1"},"log_directory":"`+s.dir+`/logs","linux":{"cgroup_parent":"/corebox/pods"}}`)
	write("web.json", `{"metadata":{"name":"web"},"image":{"image":"busybox"},"command":["busybox","sh","-c","echo up; echo hello >index.html; exec busybox httpd -f -p 80"],"log_path":"web.log","linux":{}}`)
	write("echo.json", `{"metadata":{"name":"echo"},"image":{"image":"busybox"},"command":["busybox","cat"],"stdin":true,"stdin_once":true,"log_path":"echo.log","linux":{}}`)
	for _, test := range []struct{ line, want string }{
		{`mkdir -p root/bin && cp /bin/busybox root/bin && tar -C root -c . | docker import - busybox`, `^sha256:ID`},
		{`crictl version`, `RuntimeName: corebox\n.*\nRuntimeApiVersion: v1\n`},
		{`crictl images`, `docker.io/library/busybox latest [0-9a-f]{13} `},
		{`crictl runp pod.json >pod && cat pod`, `^ID\n`},
		{`crictl create $(cat pod) web.json pod.json >web && crictl start $(cat web)`, `^ID\n`},
		{`crictl ps`, `busybox TIME ago Running web 0 `},
		{`crictl pods`, `TIME ago Ready web shop 0`},
		{`until crictl logs $(cat web) | grep -q up; do :; done; crictl logs -t $(cat web)`, `TIME up\n`},
		{`crictl exec -s $(cat web) busybox cat index.html`, `^hello\n`},
		{`crictl exec $(cat web) busybox sh -c 'echo out; exit 3'`, `out\n.*3`},
		{`echo typed | crictl exec -i $(cat web) busybox cat`, `^typed\n`},
		{`echo typed | crictl exec -i --transport websocket $(cat web) busybox cat`, `^typed\n`},
		{`crictl create $(cat pod) echo.json pod.json >echo && crictl start $(cat echo); echo again | crictl attach -i $(cat echo)`, `again\n`},
		{`crictl port-forward $(cat pod) 8080:80 >/dev/null & until curl -fs http://127.0.0.1:8080/index.html 2>/dev/null; do sleep 0.05; done; kill $!`, `^hello\n`},
		{`crictl port-forward --transport websocket $(cat pod) 8081:80 >/dev/null & until curl -fs http://127.0.0.1:8081/index.html 2>/dev/null; do sleep 0.05; done; kill $!`, `^hello\n`},
		{`crictl stats -o json $(cat web) | tr -d ' \n'`, `"usageBytes":\{"value":"[1-9]`},
		{`crictl statsp -o json | tr -d ' \n'`, `"processCount":\{"value":"[1-9]`},
		{`crictl update --memory 67108864 $(cat web) && crictl inspect $(cat web) | grep memoryLimit`, `67108864`},
		{`crictl stopp $(cat pod) && crictl ps -a --state Exited -q`, `^Stopped sandbox ID\nID\nID\n`},
		{`crictl rmp $(cat pod) && crictl pods -q && crictl ps -aq`, `^Removed sandbox ID\nexit: <nil>\n$`},
		{`crictl rmi busybox && crictl images -q`, `Deleted: docker.io/library/busybox:latest\nexit: <nil>\n$`},
	} {
		if got := s.run(test.line); !regexp.MustCompile(test.want).MatchString(strings.ReplaceAll(got, "\r", "")) {
			t.Errorf("%s\nprinted: %s\nwant: %s", test.line, got, test.want)
		}
	}
}
