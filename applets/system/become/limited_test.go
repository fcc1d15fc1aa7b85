package become

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/login/become"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const (
	guest          = 64124
	requestsSocket = "BECOME_TEST_SOCKET"
)

// TestLimitedCaller sends the requests that sudo itself never would. A caller with one command
// must gain nothing by them.
func TestLimitedCaller(t *testing.T) {
	if socket := os.Getenv(requestsSocket); socket != "" {
		sendOddRequests(t, socket)
		return
	}
	need.Root(t)
	h := startHost(t)
	h.write("etc/sudoers", "guest ALL=(root,guest) NOPASSWD: /usr/bin/true, /usr/bin/test -e roots, /usr/bin/grep\n")
	h.try(os.Symlink("/usr/bin/grep", h.dir+"/grep"))
	h.write("roots", "")
	h.try(os.MkdirAll(h.dir+"/closed/inner", 0o755))
	h.try(os.Chmod(h.dir+"/closed", 0o700))
	input, err := os.Open(h.dir + "/roots")
	h.try(err)
	defer func() { _ = input.Close() }()
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Dir, cmd.Stdin, cmd.Env = h.dir, input, []string{requestsSocket + "=" + h.socket}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: guest, Gid: guest}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	info, err := input.Stat()
	h.try(err)
	if owner := info.Sys().(*syscall.Stat_t).Uid; owner != 0 {
		t.Errorf("a file that was passed as a terminal now belongs to %d", owner)
	}
}

func sendOddRequests(t *testing.T, socket string) {
	dir, allowed := strings.TrimSuffix(socket, "/socket"), []string{"true"}
	for want, request := range map[string]become.Request{
		"":              {Command: allowed, Dir: dir},
		"cannot enter":  {Command: allowed, Dir: dir + "/closed/inner"},
		"lacks SETENV":  {Command: allowed, Set: []string{"LD_PRELOAD=/x"}},
		"may not run":   {},
		"no such prog":  {Command: []string{"/usr/bin/true/x/.."}},
		"may not list":  {List: true, About: "root"},
		"inappropriate": {Command: allowed, User: "guest", OnTerminal: true},
	} {
		result, _ := become.Ask(socket, request) // the result has the error
		if !strings.Contains(result.Error, want) || (want == "") != (result.Code == 0) {
			t.Errorf("%+v: %+v, want %q", request, result, want)
		}
	}
	for want, request := range map[string]become.Request{
		"the caller's directory":      {Command: []string{"test", "-e", "roots"}, Dir: dir, InHome: true},
		"the rule's path as its name": {Command: []string{dir + "/grep", "-qzx", "/usr/bin/gre[p]", "/proc/self/cmdline"}},
	} {
		if result, err := become.Ask(socket, request); err != nil || result.Code != 0 {
			t.Errorf("%q did not get %s: %+v, %v", request.Command, want, result, err)
		}
	}
}
