//go:build full

package application

import (
	"os"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// TestInstallRestores is about the command: its refusals, its contexts and its repetition.
func TestInstallRestores(t *testing.T) {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	old, spare, successor := o.addNode(), o.addNode(), o.addNode()
	o.provision(old)
	o.provision(spare)
	o.bootServer(successor)
	o.pushRestic()
	o.startS3()
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	refused := func(want string, args []string) {
		t.Helper()
		output, err := o.nodectl(args...)
		require.Error(t, err, output)
		require.Contains(t, output, want)
	}
	rows := func(options ...string) string {
		return strings.TrimSpace(o.appctl(o.Dir, slices.Concat([]string{"exec", "-p", "shop"}, options, []string{"db", "cat", "/data/f"})...))
	}
	restore := func(options ...string) []string { return o.restoreCommand(successor.Address, options...) }

	o.Step("options that make no sense are refused", func() {
		refused("--rehearse goes with --restore", []string{"install", "--rehearse", successor.Address})
		refused("is no destination", []string{"install", "--restore", "backups", successor.Address})
		refused("missing password", []string{"install", "--restore", s3Bucket, successor.Address})
		refused("cannot be combined", restore("--no-cluster"))
		refused("takes the ID", restore("--snapshot", "yesterday"))
	})
	o.Step("a cluster saves itself", func() {
		o.mustNodectl("install", "--yes", "--name", "web", "root@"+old.Address)
		o.Write(o.Dir+"/shop/compose.yaml", `{services: {db: {image: "registry.test/busybox:1", init: true, restart: always, command: [sleep, "9999"], volumes: ["data:/data"]}}, volumes: {data: {}}, x-corebox: {settle: 0s}}`)
		o.appctl(o.Dir+"/shop", "deploy")
		o.appctl(o.Dir+"/shop", "exec", "db", "sh", "-c", "echo rows >/data/f")
		o.appctl(o.Dir, append([]string{"backups", s3Bucket, "--yes"}, o.destinationOptions()...)...)
	})
	o.Step("only a rehearsal runs beside it", func() {
		old.Await("until a token", "nodectl firewall") // so only sshd answers
		refused("the old cluster still answers on web ("+old.Address+")", restore())
		refused("a recovery needs a server that is in none", o.restoreCommand(old.Address))
		require.Contains(t, o.mustNodectl(o.restoreCommand(spare.Address, "--rehearse")...), "appctl ls --context web-rehearsal")
		require.Regexp(t, `web \*.*`+old.Address, o.mustNodectl("context", "list"))
		require.Equal(t, "rows", rows("--context", "web-rehearsal"))
		refused("cannot become the real recovery", o.restoreCommand(spare.Address))
		spare.CutPower()
	})
	old.CutPower()
	o.Step("a wrong password and a dry run change nothing", func() {
		args := restore()
		o.Write(o.Dir+"/password", "not-the-password")
		refused("the password does not open the repository", args)
		require.Regexp(t, `shop .* old .*comes back`, o.mustNodectl(restore("--dry-run")...))
		successor.Run("test ! -e /var/lib/corebox/cluster/state.json && test ! -e /var/lib/corebox/install-restore")
	})
	o.Step("the same command goes on after each interruption", func() {
		kill := func(p *os.Process) { o.Check(p.Kill()) }
		require.Error(t, o.watchNodectl(restore(), "starting a cluster", kill))
		require.Error(t, o.watchNodectl(restore(), "the current context is now", kill))
		require.Error(t, o.watchNodectl(restore(), "restoring db", func(p *os.Process) { o.Check(p.Signal(os.Interrupt)) }))
		refused("leave --rehearse out", restore("--rehearse"))
		require.Regexp(t, `(?s)new credentials.*shop is back`, o.mustNodectl(restore()...))
		require.Regexp(t, `web \*.*`+successor.Address, o.mustNodectl("context", "list"))
		require.Equal(t, "rows", rows())
	})
	o.Step("a repetition keeps later writes", func() {
		o.appctl(o.Dir+"/shop", "exec", "db", "sh", "-c", "echo later >/data/f")
		require.Contains(t, o.mustNodectl(restore()...), "shop is back")
		require.Equal(t, "later", rows())
	})
}
