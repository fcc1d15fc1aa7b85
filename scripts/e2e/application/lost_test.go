//go:build full

package application

import (
	"fmt"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	// builtShop has an image that no registry has, and a secret that only a label gives to a node.
	builtShop = `x-corebox: {settle: 1s}
services:
  web:
    build: .
    init: true
    restart: unless-stopped
    command: [httpd, -f, -h, /data]
    volumes: ["orders:/data"]
    secrets: [token]
    x-corebox: {https: "first.test:80"}
volumes: {orders: }
secrets: {token: {external: true}}
`
	idleService  = `image: registry.test/busybox:1, init: true, restart: unless-stopped, command: [sleep, "9999"]`
	withoutData  = "{x-corebox: {settle: 1s}, services: {web: {" + idleService + "}}}"
	unsavedNotes = "{x-corebox: {settle: 1s}, volumes: {notes: {}}, services: {web: {" + idleService + ", volumes: ['notes:/data'], x-corebox: {backup: false}}}}"
)

// TestReplaceTheLostVoter loses the node that has the only vote, all data, the proxy and the context's only address.
func TestReplaceTheLostVoter(t *testing.T) {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	old, successor := o.bootServer(o.addNode()), o.bootServer(o.addNode())
	o.succeed("install", "--yes", "root@"+old.Address)
	browser := o.startHTTPS()
	o.pushRestic()
	o.startS3()
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.succeed("label", old.Name, "role=shop")
	old.Run("printf a-token | nodectl secret set token --selector role=shop")
	shop := o.Dir + "/shop"
	o.Write(shop+"/Dockerfile", "FROM registry.test/busybox:1\nCOPY Dockerfile /built\n")
	for name, project := range map[string]string{"shop": builtShop, "blog": withoutData, "notes": unsavedNotes} {
		o.Write(o.Dir+"/"+name+"/compose.yaml", project)
		o.appctl(o.Dir+"/"+name, "deploy", "--build-on", old.Name)
	}
	order := func(name string) { o.appctl(shop, "exec", "web", "sh", "-c", "echo "+name+" >>/data/orders") }
	awaitOrders := func(want string) {
		o.Await("a visitor gets the orders", func() error {
			if r := request(browser, "https://first.test/orders"); r.text != want {
				return fmt.Errorf("a visitor gets %s, and not %q", r, want)
			}
			return nil
		})
	}
	order("saved")
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	o.appctl(o.Dir, "backups", s3Bucket, "--yes", "--schedule", rarely, "--password-file", "password",
		"--env", "AWS_ACCESS_KEY_ID="+s3User, "--env", "AWS_SECRET_ACCESS_KEY="+s3Secret)
	o.succeed("install", "--yes", "root@"+successor.Address)
	o.succeed("context", "update", old.Name, "ssh://core@"+old.Address)
	require.Regexp(t, `node2 .* learner`, o.succeed("nodes"))

	replace := func(options ...string) (string, error) {
		output, err := o.nodectl(append([]string{"replace", "--lost", old.Name, "root@" + successor.Address}, options...)...)
		o.T.Logf("replace %q:\n%s", options, output)
		return output, err
	}
	fails := func(text string, options ...string) string {
		output, err := replace(options...)
		require.Error(o.T, err)
		require.Contains(o.T, output, text)
		return output
	}
	o.Step("it is refused while the node answers", func() { fails("node1 is not lost", "--yes") })
	old.CutPower()
	successor.Run("rm -rf /var/lib/corebox/images/shop") // as if it had not copied them yet

	o.Step("the plan needs no quorum, and changes nothing", func() {
		plan, err := replace("--dry-run")
		o.Check(err)
		require.Contains(o.T, plan, "regain the quorum")
		require.Regexp(o.T, `shop: web is to be restored on node2, from a backup on record that is \S+ old`, plan)
		require.Contains(o.T, plan, "notes: stays down")
		require.NotContains(o.T, o.succeed("context", "list"), successor.Address)
		require.Contains(o.T, successor.Run("cat "+local.StateFile), old.Address, "it is still a replica")
	})
	o.Step("all comes back, but for the data without a backup", func() {
		o.PointDNS("first.test", successor.Address)
		output := fails("--empty-volumes notes/web", "--yes")
		require.Contains(o.T, output, "DNS: point first.test at node2 ("+successor.Address+")")
		awaitOrders("saved\n")
		require.NotEmpty(o.T, successor.Run("docker ps -q -f name=blog-web"))
		require.Empty(o.T, successor.Run("docker ps -aq -f name=notes-web"))
		require.NotContains(o.T, o.succeed("context", "list"), old.Address)
		require.NotContains(o.T, o.succeed("nodes"), old.Address)
	})
	o.Step("the next run keeps the new writes", func() {
		order("new")
		output, err := replace("--yes", "--empty-volumes", "notes")
		o.Check(err)
		require.Contains(o.T, output, "node2 has replaced node1")
		awaitOrders("saved\nnew\n")
		require.Contains(o.T, o.appctl(o.Dir+"/notes", "status"), "notes: running")
	})
}
