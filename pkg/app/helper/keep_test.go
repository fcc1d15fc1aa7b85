//go:build full

package helper_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// deploy returns the command that sets a project, which it writes. Each service has the anchor app.
func (n *node) deploy(name, text string) string {
	n.WriteFile("/"+name+"/compose.yaml", "x-corebox: {settle: 0s, timeout: 2m}\nx-app: &app {image: '127.0.0.1:5000/app:1', command: sleep 9999}\n"+text)
	return "nodectl group set --yes " + name + " -f " + name + " 2>&1 "
}

func TestADirectoryIsSeededOnce(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.WriteFile("/shop/data/shop.db", "seed")
	n.WriteFile("/shop/site.conf", "first")
	set := n.deploy("shop", "services: {db: {<<: *app, volumes: [./data:/data, ./site.conf:/site.conf]}}")
	n.says(set)
	n.sh("box exec shop-db-1 sh -c 'echo orders >/data/shop.db'")

	// A file that the service has not written to follows the project.
	n.WriteFile("/shop/site.conf", "second")
	n.says(set+"; box exec shop-db-1 cat /site.conf /data/shop.db", "secondorders")

	started := n.start("shop-db-1")
	n.WriteFile("/shop/data/shop.db-wal", "of a local test")
	n.refuses("nodectl group diff shop -f shop 2>&1", "n1: service db has written to ./data, and the project now differs in ./data/shop.db-wal")
	n.refuses(set, "--keep-files db", "--replace-files db")
	n.refuses(n.deploy("shop", "services: {db: {<<: *app, volumes: ['./data:/data:ro', ./site.conf:/site.conf]}}"), "has written to ./data")
	require.Equal(t, started, n.start("shop-db-1"))

	set = n.deploy("shop", "services: {db: {<<: *app, volumes: [./data:/data, ./site.conf:/site.conf]}}")
	n.says(set+"--keep-files db; box exec shop-db-1 sh -c 'echo /data/* $(cat /data/*)'", "/data/shop.db orders")
	n.says(set, "unchanged")
	n.WriteFile("/shop/data/shop.db", "restored")
	n.refuses(set, "differs in ./data/shop.db, ./data/shop.db-wal;")
	n.says(set+"--replace-files db; box exec shop-db-1 sh -c 'cat /data/shop.db /data/*.replaced'", "restoredorders")

	// The consent was for that revision.
	n.sh("box exec shop-db-1 sh -c 'echo later >/data/shop.db'")
	n.refuses("nodectl group rollback --yes shop --to 1 2>&1", "has written to ./data")
	n.says("box exec shop-db-1 cat /data/shop.db", "later")
}

func TestNoServiceStartsWithoutItsData(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	const volumes = "\nvolumes: {va: , vb: }"
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [va:/a, vb:/b, /own]}}"+volumes))
	n.sh("box exec shop-db-1 sh -c 'mkdir /a/sub; echo A >/a/sub/rows; echo B >/b/rows; echo C >/own/rows'")
	for _, services := range []string{
		"{db: {<<: *app, volumes: [vb:/a, va:/b, /own]}}",
		"{db: {<<: *app, volumes: [va:/a, vb:/b, /own, /a/sub]}}",
		"{db: {<<: *app, volumes: [va:/a, vb:/b, /own], tmpfs: /a/sub}}",
		"{db: {<<: *app, volumes: [va:/a, vb:/b, /elsewhere]}}",
		"{db: {<<: *app, volumes: [va:/a, /own]}, other: {<<: *app, volumes: [vb:/b]}}",
		"{db: {<<: *app, volumes: [va:/moved, vb:/b, /own]}}",
	} {
		n.refuses(n.deploy("shop", "services: "+services+volumes), "--empty-volumes")
	}
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [va:/moved, vb:/b, /own]}}"+volumes)+"--empty-volumes db; box exec shop-db-1 cat /moved/sub/rows /own/rows", "A C")

	// After a revision that has written nothing, the node returns to the old mounts.
	set := n.deploy("shop", "services: {db: {<<: *app, command: /absent, volumes: [va:/moved, vb:/b, vc:/own]}}\nvolumes: {va: , vb: , vc: }")
	n.refuses(set+"--empty-volumes db", "cannot start")
	n.await("A B C", "box exec shop-db-1 cat /moved/sub/rows /b/rows /own/rows")

	// What a revision has written stays live.
	set = n.deploy("shop", "services: {db: {<<: *app, command: [sh, -c, 'echo D >/b/rows; exit 1'], volumes: [va:/moved, vd:/b, /own]}}\nvolumes: {va: , vd: }")
	n.refuses(set+"--empty-volumes db --settle 5s", "has exited with code 1")
	n.await("A D C", "box exec shop-db-1 cat /moved/sub/rows /b/rows /own/rows")
	started := n.start("shop-db-1")
	n.sh("box group compose boot")
	require.Equal(t, started, n.start("shop-db-1"))
}

func TestANodeKeepsRunningWhatItShould(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	set := n.deploy("shop", `
services:
  db: {<<: *app, volumes: [/data]}
  web: {<<: *app, restart: on-failure, command: [sh, -c, 'test ! -e /flags/broken && exec sleep 9999'], volumes: [flags:/flags]}
  job: {<<: *app, restart: "no", command: [sh, -c, 'echo ran >>/flags/runs'], volumes: [flags:/flags]}
volumes: {flags: }`)
	n.says(set)
	n.sh("box exec shop-db-1 sh -c 'echo rows >/data/file'; box stop shop-web-1")
	n.await("workload shop-web-1: it has exited with code 137, after somebody stopped it", "nodectl nodes")

	n.sh("box rm -f shop-db-1 shop-job-1")
	n.await("rows", "box exec shop-db-1 cat /data/file")
	n.sh("box container prune -f")
	n.await("workload shop/web: it was stopped and then removed", "nodectl nodes")
	n.runs("shop-db-1")
	n.says(set, "unchanged")
	n.runs("shop-db-1 shop-web-1")

	n.sh("box rm -f shop-db-1 shop-web-1; box system prune -af")
	n.await("rows [ran]", "box exec shop-db-1 cat /data/file; box exec shop-web-1 sh -c 'echo [$(cat /flags/runs)]'")
	n.await("n1 10.77.0.1 healthy", "nodectl nodes")

	// Another group's turn holds up no repair.
	n.says(n.deploy("slow", "services: {web: {<<: *app, healthcheck: {test: [CMD, /absent], start_period: 1h}}}") + "--no-wait")
	n.await("slow-web-1", "box ps")
	n.sh("box rm -f shop-db-1")
	n.await("rows", "box exec shop-db-1 cat /data/file")
	n.says("nodectl group status slow; nodectl group delete --yes slow", "applying")

	n.sh("box stop shop-db-1; box rm shop-db-1; rm -r boxd/volumes/$(box volume ls -qf label=com.docker.volume.anonymous)")
	n.refuses(set, "n1: service db has lost the volume")
	n.refuses("box group compose boot 2>&1", "service db has lost the volume")
	n.says("nodectl group set --yes shop --empty-volumes db")

	n.sh("box exec shop-web-1 sh -c 'echo >/flags/broken'; box stop shop-web-1")
	n.refuses(set, "not all of group shop runs", "n1: service web keeps restarting")
}

func TestOtherProjectsKeepTheirNetwork(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	edge := func(mtu string) string {
		return n.deploy("edge", "services: {proxy: {<<: *app, networks: [shared]}}\nnetworks: {shared: {name: shared, driver_opts: {com.docker.network.driver.mtu: '"+mtu+"'}}}")
	}
	n.says(edge("1500"))
	n.says(edge("1450")+"; box exec edge-proxy-1 cat /sys/class/net/eth0/mtu", "1450")
	n.says(n.deploy("blog", "services: {db: *app, web: {<<: *app, depends_on: [db], networks: [shared, absent]}}\nnetworks: {shared: {external: true}, absent: {external: true}}"),
		"warning: n1: service web needs the external network absent")
	started := n.start("edge-proxy-1")
	n.refuses(edge("1400"), "n1: service proxy needs the network shared with other options, but it is in use by blog-web-1")
	require.Equal(t, started, n.start("edge-proxy-1"))

	n.sh("box network disconnect shared edge-proxy-1")
	n.await("1450", "box exec edge-proxy-1 cat /sys/class/net/eth0/mtu")
}

func TestDiffSaysWhatWouldFail(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.says(n.deploy("edge", "services: {proxy: {<<: *app, container_name: proxy, command: httpd -f -p 80, ports: ['80:80']}}"))
	n.deploy("shop", `
services:
  web:
    <<: *app
    container_name: proxy
    ports: ["80:80", "2379:1"]
    devices: [/dev/absent]
    volumes: [theirs:/a, /sys/absent:/b, {type: bind, source: /mnt/corebox-absent, target: /c, bind: {create_host_path: false}}]
    networks: {lan: {ipv4_address: 10.9.9.9}}
volumes: {theirs: {external: true}}
networks: {lan: {external: true}}`)
	n.refuses("nodectl group diff shop -f shop 2>&1", "n1: service web mounts /sys/absent", "mkdir -p /mnt/corebox-absent", "the device /dev/absent", "docker volume create theirs",
		"docker network create --subnet SUBNET lan", "the container name proxy", "80/tcp, which the container proxy has", "2379/tcp, on which a program of the node listens")

	n.says(n.deploy("store", "services: {db: {<<: *app, volumes: [data:/data]}}\nvolumes: {data: }"))
	n.deploy("store", "services: {db: {<<: *app, volumes: [data:/data]}}\nvolumes: {data: {driver_opts: {type: tmpfs, device: tmpfs}}}")
	n.refuses("nodectl group diff store -f store 2>&1", "n1: service db needs the volume store_data with other options")

	// Another tag of the same image is no change for the node.
	started := n.start("proxy")
	n.sh("i=127.0.0.1:5000/app; box pull $i:1; box tag $i:1 $i:same; box push $i:same")
	n.says(n.deploy("edge", "services: {proxy: {<<: *app, image: '127.0.0.1:5000/app:same', container_name: proxy, command: httpd -f -p 80, ports: ['80:80']}}"), "stored revision 2")
	require.Equal(t, started, n.start("proxy"))
}

func TestImagesOfForgottenRevisionsAreRemoved(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	const images = "box images -aq | sort -u | wc -l"
	revision := func(number int) {
		n.says(n.deploy("shop", fmt.Sprintf("services: {web: {<<: *app, scale: 0, labels: {revision: '%d'}}}", number)))
	}
	revision(0)
	n.push("app:1", "two")
	for i := range rollout.MaxHistory {
		revision(i + 1)
	}
	require.Equal(t, "2", n.sh(images))
	revision(rollout.MaxHistory + 1)
	require.Equal(t, "1", n.sh(images))
}
