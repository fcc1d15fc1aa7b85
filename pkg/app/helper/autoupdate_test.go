//go:build full

package helper_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestServicesFollowTheirTags(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.push("db:1", "one")
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 2s}
services:
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'test $$(cat /version) != bad && exec sleep 9999'
    network_mode: none
    x-corebox: {auto-update: "* * * * *"}
  worker: {image: 127.0.0.1:5000/app:1, command: sleep 9999}
  db: {image: 127.0.0.1:5000/db:1, command: sleep 9999, volumes: [/rows], x-corebox: {auto-update: "* * * * *"}}`)
	const versions = "for name in web worker db; do box exec shop-$name-1 cat /version; done"
	n.says("cd shop; appctl deploy 2>&1", "service db: auto-update only reports a new image, because it has data")
	require.NotContains(t, n.says("appctl -p shop status"), "moved")
	n.push("db:1", "two")
	n.push("app:1", "bad")
	n.says("appctl -p shop status", "service db: its tag has moved", "service worker: its tag has moved")
	n.await("group shop: warning: image db: its tag has moved, and it is not updated, because it has data", "nodectl nodes 2>&1")
	n.await("reverted new image for web", "nodectl group history shop")
	n.await("that was an auto-update (new image for web), which is not tried again", "nodectl nodes 2>&1")
	n.says("appctl -p shop status", "does not try it again", "'appctl deploy -p shop' takes that", "'appctl deploy -p shop --pull' starts that on the data")
	n.says("cd shop; appctl deploy --dry-run 2>&1", "service web gets an image that has failed")
	n.says(versions, "one one one")
	n.push("app:1", "two")
	n.await("revision 3 is on 1 of 1 nodes (done)", "nodectl group status shop")
	n.says(versions, "two one one")
	n.says("kvctl get --prefix --keys-only "+layout.Rollouts+"tags/; appctl -p shop rm -y", "tags/shop")
	n.await("left= ", "keys=$(kvctl get --prefix --keys-only "+layout.Rollouts+"tags/); echo left=$keys")
}

func TestStatusAfterADeployOfABadTag(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 2s}
services:
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'test $$(cat /version) != bad && exec sleep 9999'
    stop_grace_period: 1s`)
	n.says("cd shop; appctl deploy 2>&1")
	n.push("app:1", "bad")
	n.says("cd shop; ! appctl deploy --pull 2>&1", "revision 2 failed")
	const failed, remedy = "revision 2 has failed with that image", "appctl rollback -p shop --to 1"
	n.says("appctl -p shop status || true", failed, remedy)
	n.says("nodectl problems || true", remedy)
	n.says("cd shop; appctl deploy --pull --dry-run 2>&1", "with which revision 2 has failed")
	n.says(remedy)
	require.NotContains(t, n.says("appctl -p shop status; nodectl problems || true", failed), remedy)
}

func TestAdviceOnATagKeepsTheProjectsOptions(t *testing.T) {
	n := newLab(t, "a=b").first
	n.deploy("shop", "services: {web: *app}")
	const options = "-f shop/compose.yaml -p staging"
	n.says("appctl deploy " + options)
	n.push("app:1", "two")
	n.says("appctl status "+options, "'appctl deploy "+options+" --pull' takes that")
}

// TestTheProxyFollowsItsTagByDefault leaves the effect of a schedule to TestServicesFollowTheirTags.
func TestTheProxyFollowsItsTagByDefault(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	require.NotContains(t, n.says("appctl https --image 127.0.0.1:5000/app:1 2>&1"), "only reports")
	n.says("nodectl group show corebox-https", "auto-update", "17 3 * * *")
}

func TestAnUpdateAndAFailedDeployHaveAWayBackToTheData(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.push("db:1", "one")
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 2s}
networks: {apart: }
services:
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'test $$(cat /version) != bad && exec sleep 9999'
    stop_grace_period: 1s
    networks: [apart]
    x-corebox: {auto-update: "* * * * *"}
  db: {image: 127.0.0.1:5000/db:1, `+politely+`, volumes: [/rows], x-corebox: {backup: {`+v.settings("db")+`, live: true, trial: "off"}}}`)
	n.says("cd shop; appctl deploy")
	n.inside("db", "echo paid >/rows/order")
	n.push("app:1", "two")
	n.await("revision 2 is on 1 of 1 nodes (done)", "nodectl group status shop")
	n.says("appctl rollback -p shop --dry-run", "brings back the data from before revision 2, which lacks what was written since")

	n.inside("db", "echo shipped >/rows/order")
	n.push("app:1", "bad")
	failure := n.says("cd shop; ! appctl deploy --pull 2>&1", "backs up db first, which took")
	t.Log(failure)
	command := regexp.MustCompile(`'(appctl restore .*--snapshot \w+)' brings back`).FindStringSubmatch(failure)
	require.NotNil(t, command, failure)
	n.inside("db", "echo migrated >/rows/order")
	n.says("cd shop; "+command[1]+" --yes; appctl exec db cat /rows/order", "shipped")
}
