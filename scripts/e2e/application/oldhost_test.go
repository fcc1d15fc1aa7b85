//go:build full

package application

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	oldAddress = lab.Subnet + "50"
	oldLogin   = "ssh://owner@" + oldAddress
)

// An oldHost runs Docker's own daemon and Compose, and offers the workstation only SSH.
type oldHost struct{ *operator }

func (o *operator) startOldHost() oldHost {
	o.useSSH()
	o.hasContext = false // for the cluster
	host := o.AddHost(50)
	cmd := exec.CommandContext(context.Background(), "unshare", "--mount-proc", "sh", "testdata/oldhost.sh",
		o.Dir+"/old", o.Source+"/build/peers/docker", o.conda("openssh=10.5p1"), o.Dir+"/key.pub", o.cert)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	log, err := os.Create(o.Dir + "/old.log")
	o.Check(err)
	cmd.Stdout, cmd.Stderr = log, log
	o.Check(host.Start(cmd))
	old, t := oldHost{o}, o.T
	t.Cleanup(func() {
		_, _ = old.try("docker rm --force $(docker ps -aq)") // for their cgroups
		_ = cmd.Process.Kill()                               // with all that is in its namespace
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(o.Host("tail", "-n", "20", log.Name()))
		}
	})
	old.await("", "docker ps")
	return old
}

// try runs a script in the owner's home directory.
func (o oldHost) try(script string) (string, error) {
	output, err := exec.CommandContext(context.Background(), o.Dir+"/bin/ssh", "-q", oldLogin, script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return strings.TrimSpace(string(output)), err
}

func (o oldHost) run(script string) string {
	o.T.Helper()
	output, err := o.try(script)
	o.Check(err)
	return output
}

func (o oldHost) await(want, script string) {
	o.Await("the old host prints "+want, func() error {
		output, err := o.try(script)
		if err == nil && want != "" && output != want {
			return fmt.Errorf("%s prints %q", script, output)
		}
		return err
	})
}

// RoundTrip stands for the proxy that the old host would have.
func (oldHost) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.Host = request.URL.Host
	request.URL.Scheme, request.URL.Host, request.Close = "http", oldAddress+":8080", true
	request.Header.Set("X-Forwarded-Proto", "https")
	return new(http.Transport).RoundTrip(request)
}
