//go:build full

package helper_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const appctlShop = `
x-corebox: {settle: 0s}
services:
  db:
    image: 127.0.0.1:5000/db:1
    command: sh -c 'echo db is up; exec sleep 9999'
    volumes: ["rows:/rows", "/cache", "./uploads:/uploads"]
  migrate:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'echo ran >>/rows/migrations'
    volumes: ["rows:/rows"]
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'echo web is up; exec sleep 9999'
    environment: [WORD]
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {rows: {}}
`

func TestAppctlThroughAnApplicationsLife(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.push("db:1", "old")
	n.WriteFile("/My_Shop/compose.yaml", appctlShop)
	n.WriteFile("/My_Shop/.env", "WORD=first-word\n")
	n.WriteFile("/My_Shop/uploads/logo", "shipped\n")
	const in = "cd My_Shop/uploads; appctl "
	n.refuses("appctl status", "there is no compose.yaml")
	n.refuses(in+"status", `no application is named "my-shop"`)
	n.refuses(in+"deploy", "cluster: ", "db n1 (keeps data)", "data of db: ", "the volume my-shop_rows", "cannot be undone", "add --yes")
	n.says(in+"deploy --dry-run --yes", "service web is created")
	n.runs("")
	n.says(in+"deploy --yes", "n1/web: running 1/1", "revision 1 is on 1 of 1 nodes")
	n.says("nodectl group status my-shop", "selector corebox.io/name=n1;")
	n.says(in + "exec -it db sh -c 'echo kept >/cache/note; echo new >/uploads/photo'")
	require.Regexp(t, `web n1 running 1/1 0 [\d.]+% [1-9].* the volume my-shop_rows n1 db,migrate [\d.]+K none`, n.says(in+"status", "migrate n1 completed"))
	n.says("appctl ls", "my-shop running 1 3 n1")

	t.Log("scale, logs, stop and start run no migration")
	first := n.start("my-shop-web-1")
	n.refuses(in+"scale db=2", "a second container could damage")
	n.refuses(in+"scale wbe=2", `no service "wbe"`)
	n.refuses(in+"scale web=-1", "SERVICE=NUMBER")
	follower := n.Command("sh", "-c", "exec appctl -f My_Shop/compose.yaml logs -f web >followed")
	require.NoError(t, n.Start(follower))
	n.await("web-1: web is up", "cat followed")
	n.says(in + "scale web=2")
	require.Equal(t, first, n.start("my-shop-web-1"))
	n.says(in+"logs --tail 5", "n1 db-1: db is up", "n1 web-1: web is up", "n1 web-2: web is up")
	n.says("nodectl logs my-shop/web --tail 5", "web-1: web is up", "web-2: web is up")
	n.says(in + "restart")
	n.await("lines=4 ", "echo lines=$(wc -l <followed)")
	require.NoError(t, follower.Process.Kill())
	require.Error(t, follower.Wait())
	n.says(in+"stop web; appctl --profile tools status; appctl logs --tail all --no-color", "my-shop: partly stopped", "db is up")
	n.says(in + "stop")
	n.sh("box group compose boot")
	n.runs("")
	n.says(in+"status -o json", `"name":"my-shop","state":"stopped"`, `"problems":[]`)
	n.await(" healthy", "nodectl nodes")
	n.says(in+"leftovers -o json", "[]")
	n.says(in + "start")
	n.runs("my-shop-db-1 my-shop-web-1 my-shop-web-2")
	require.Equal(t, "ran\nkept", n.sh(in+"exec db cat /rows/migrations /cache/note"))

	n.refuses(in+"rollback -y", "no earlier deploy")
	n.refuses(in+"rollback 99", "my-shop has no revision 99; see 'appctl history -p my-shop'")
	for _, verb := range []string{"exec", "run"} {
		n.says("export B=2; "+in+verb+" -e WORD=a,b -e B -w /tmp web sh -c 'echo $WORD $B $PWD'", "a,b 2 /tmp")
	}

	t.Log("a service with data keeps its image")
	n.push("db:1", "new")
	n.WriteFile("/My_Shop/.env", "WORD=second-word\n")
	require.NotContains(t, n.says(in+"deploy -y", "environment.WORD", "service web is replaced"), "-word")
	n.says(in+"exec db cat /version", "old")
	n.says(in+"deploy --pull always --dry-run", "service db is replaced, with downtime; that cannot be undone")
	n.says(in + "scale web=2; appctl rollback -y")
	n.says(in+"run --rm web sh -c 'echo $WORD'", "first-word")
	n.says(in+"history", "scale web=2", "stop", "rollback to 5")

	t.Log("removals")
	n.WriteFile("/blog/compose.yaml", "services: {blog: {image: 127.0.0.1:5000/blog:1}}")
	n.push("blog:1", "one")
	n.refuses("cd blog; appctl deploy -p my-shop", "removed")
	n.refuses(in+"rm", "add --yes")
	n.says(in+"rm --yes", "n1 keeps the volume my-shop_rows", "n1 keeps ./uploads")
	n.refuses("appctl leftovers --all --delete", "the anonymous volume", "the volume my-shop_rows", "add --yes")
	n.sh("box create --name user -v my-shop_rows:/rows 127.0.0.1:5000/app:1 sh")
	n.says(in + "leftovers --delete --yes")
	require.Equal(t, "my-shop_rows", n.sh("box volume ls -q"))
	n.says("box rm user; " + in + "leftovers --delete --yes")
	n.says(in + "deploy --yes")
	require.Equal(t, "ran\nshipped", n.sh(in+"exec db sh -c 'cat /rows/* /uploads/*'"))
}

func TestAppctlExplainsFailures(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	write := func(command string) {
		n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 2s}
services:
  web: {image: 127.0.0.1:5000/app:1, mem_limit: 24m, memswap_limit: 24m, `+command+`}`)
	}
	const in, asReader, asDeployer = "cd shop; appctl ", " --credentials ../reader", " --credentials ../ci"
	n.sh("nodectl credentials reader --role reader; nodectl credentials ci --group shop")
	write(`command: [sh, -c, "echo setting $$((6 * 7)) is missing; exit 1"]`)
	n.refuses(in+"deploy", "exited with code 1", "setting 42 is missing")
	require.NotContains(t, n.refuses(in+"status"+asReader, "shop: failing", "revision 1 failed"), "setting 42")

	write(`restart: always, command: [sh, -c, "sleep 1; until [ -e /grow ]; do sleep 1; done; exec busybox awk 'BEGIN { s = 1; for (i = 0; i < 27; i++) s = s s }'"]`)
	n.says(in + "deploy" + asDeployer)
	n.says(in+"status"+asDeployer, "web n1 running 1/1")
	n.says(in+"status"+asReader, "web n1 running - ")
	for _, verb := range []string{"logs" + asReader, "logs" + asDeployer, "stop" + asReader, "leftovers" + asDeployer} {
		n.refuses(in+verb, "permission denied")
	}
	n.sh("box exec shop-web-1 sh -c ': >/grow'")
	n.await("keeps restarting, because it runs out of memory", "nodectl nodes")
	n.refuses(in+"status", "shop: failing", "(out of memory)")
	n.refuses(in+"status"+asReader, "shop: failing", "out of memory")
	write(politely)
	n.says(in + "deploy" + asDeployer) // whose progress may still show the old container
	require.NotContains(t, n.says("nodectl nodes 2>&1"), "keeps restarting")
	n.says(in + "stop" + asDeployer)
	n.says(in+"status"+asReader, "shop: stopped")
}

func TestAppctlKeepsAProjectToItsContext(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.Env = append(n.Env, "NODECTL_CONFIG="+n.Root.Path("/contexts"))
	n.sh("nodectl credentials alice; nodectl context add staging --credentials alice; nodectl context add production --credentials alice; nodectl context use staging")
	n.WriteFile("/shop/.env", "WORD=of-staging\n")
	n.WriteFile("/shop/production.env", "WORD=of-production\nNEEDED=${PATH:?}\n")
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s, context: production, env-file: production.env}
services:
  web: {image: 127.0.0.1:5000/app:1, command: httpd -f, ports: ["81:80"], environment: [WORD]}`)
	n.refuses("cd shop; appctl deploy --context staging", "the project is for the context production")
	n.refuses("nodectl group set --yes shop -f shop", "the project is for the context production")
	n.refuses("cd shop; appctl deploy --env-file .env", "takes its variables from production.env")
	n.refuses("cd shop; WORD=of-staging appctl deploy", "the shell's variable WORD")
	n.refuses("cd shop; echo n | script -qec 'appctl deploy' /dev/null", "Continue? [y/N]", "nothing was changed")
	n.says("cd shop; echo y | script -qec 'appctl deploy' /dev/null", "cluster: production", "web: http://"+n.Address.String()+":81")
	n.says("cd shop; appctl exec web sh -c 'echo $WORD'", "of-production")
	n.refuses("cd shop; appctl stop typo", "'appctl --context production status -p shop'")
	for _, half := range []string{"context: staging", "env-file: .env"} {
		n.WriteFile("/shop/half.yaml", "x-corebox: {"+half+"}")
		n.refuses("cd shop; appctl -f compose.yaml -f half.yaml deploy", "name both there")
	}
	n.WriteFile("/shop/unset.yaml", "services: {web: {environment: {WORD: $FORGOTTEN}}}")
	n.refuses("cd shop; appctl -f compose.yaml -f unset.yaml deploy", "this empties the variable WORD")
	n.WriteFile("/shop/spread.yaml", "services: {web: {deploy: {mode: global}}}")
	n.refuses("cd shop; appctl -f compose.yaml -f spread.yaml deploy", "say which nodes it may use with x-corebox.selector")
	n.sh("sed -i s/web:/blog:/ shop/compose.yaml")
	n.refuses("cd shop; appctl deploy", "this removes web from shop")
}

func TestAppctlKeepsAnApplicationToItsEnvFile(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.WriteFile("/shop/compose.yaml", "x-corebox: {settle: 0s}\nservices: {web: {image: 127.0.0.1:5000/app:1, "+politely+", environment: [WORD]}}")
	for _, name := range []string{"production", "staging"} {
		n.WriteFile("/shop/"+name+".env", "WORD=of-"+name)
		n.WriteFile("/shop/"+name+".yaml", "x-corebox: {env-file: "+name+".env}")
	}
	const deploy = "cd shop; appctl deploy -y -f compose.yaml "
	n.sh("nodectl credentials ci --group shop")
	n.says(deploy + "-f production.yaml; appctl stop")
	n.says(deploy + "-f production.yaml --credentials ../ci --dry-run")
	n.refuses(deploy, "shop was deployed with the env file production.env", "no x-corebox.env-file")
	n.refuses(deploy+"-f staging.yaml", "have the env file staging.env")
	n.WriteFile("/shop/beside.yaml", "name: shop-staging\nx-corebox: {env-file: staging.env}")
	n.says(deploy+"-f beside.yaml --dry-run", "application: shop-staging")
	n.says("appctl -p shop rm -y")
	n.refuses(deploy, "production.env")
	n.says(deploy+"-f staging.yaml --change-env-file; appctl exec web sh -c 'echo $WORD'", "of-staging")
}

func TestAppctlSaysOnlyWhatHappens(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	n.WriteFile("/shop/www/index.html", "first")
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db: {image: 127.0.0.1:5000/app:1, `+politely+`, healthcheck: {test: sleep 2, interval: 1s}}
  migrate: {image: 127.0.0.1:5000/app:1, command: "sh -c 'exit ${CODE:-0}'", volumes: [/rows], depends_on: {db: {condition: service_healthy}}}
  web:
    image: 127.0.0.1:5000/app:1
    command: sh -c 'sleep 9999 & echo $$! >/pid; wait $$!'
    restart: always
    stop_grace_period: 1s
    mem_limit: 24m
    memswap_limit: 24m
    volumes: ["./www:/www:ro"]
    deploy: {update_config: {order: start-first}}
    depends_on: {migrate: {condition: service_completed_successfully}}`)
	const in, fails = "cd shop; appctl ", "cd shop; CODE=2 appctl deploy -y"
	require.NotContains(t, n.refuses(fails, "exit code 2"), "migrate: completed")
	require.NotContains(t, n.says(in+"deploy -y 2>&1", "migrate: completed"), "no data from before")
	require.NotRegexp(t, "migrate: completed|sees the change", n.refuses(fails, "exit code 2"))
	n.WriteFile("/shop/www/index.html", "second")
	require.NotContains(t, n.says(in+"deploy -y 2>&1", "sees the change of ./www/index.html at once", "migrate: completed"), "has exited")

	t.Log("a kill for memory that the container survives, and then another kill")
	n.says(in+"exec web missing || echo status=$?", "status=127")
	n.says(in+"exec web busybox awk 'BEGIN { s = 1; for (i = 0; i < 27; i++) s = s s }' || echo status=$?", "status=137")
	n.await("the kernel killed one of its processes, last at", in+"status")
	n.sh(in + "exec web sh -c 'sleep 1; kill -9 $(cat /pid)' || true")
	n.await("1 (exit code 137)", in+"status")
}

func TestAppctlRestores(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: ["rows:/rows"], x-corebox: {backup: {`+v.settings("db")+`}}}
volumes: {rows: {}}`)
	n.says("cd shop; appctl deploy; appctl exec db sh -c 'echo paid >/rows/order'; appctl status", "none on record")
	n.says("cd shop; appctl backup; appctl snapshots")
	require.Regexp(t, `shop_rows n1 db .* UTC.* (restored|verified)`, n.says("appctl -p shop status"))
	n.inside("db", "echo lost >/rows/order")
	n.refuses("cd shop; appctl restore", "replaces the data that shop has now", "add --yes")
	n.says("cd shop; appctl stop; appctl restore -y; appctl start; appctl exec db cat /rows/order", "paid")
	n.says("appctl leftovers --all --delete --yes", "a replaced copy of the volume shop_rows", "only with --copies")
	n.refuses("cd shop; echo n | script -qec 'appctl restore --undo' /dev/null", "Continue? [y/N]", "nothing was changed")
	n.says("cd shop; appctl restore --undo -y; appctl start; appctl exec db cat /rows/order", "lost")
	n.says("cd shop; appctl leftovers --delete --copies --yes; appctl leftovers -o json", "[]")

	t.Log("a deploy that cannot be undone begins with a backup, and a stopped service can have one")
	n.push("app:1", "two")
	n.says("cd shop; appctl deploy --pull --yes --verbose", "backing up db first")
	n.inside("db", "echo paid >/rows/order")
	n.says("cd shop; appctl stop; appctl backup; appctl status", "backed up db", "shop: stopped", "; suspended")
	require.NotContains(t, n.says("cd shop; appctl rm -y; appctl rollback --dry-run 2>&1"), "no data from before")
	n.says("cd shop; appctl leftovers --delete -y; appctl rollback --dry-run 2>&1", "the volume shop_rows has no data from before")
	n.says("cd shop; appctl restore; appctl exec db cat /rows/order", "paid")

	t.Log("a later version gets the backup")
	n.push("app:2", "later")
	n.inside("db", "echo lost >/rows/order")
	n.refuses("cd shop; appctl restore --deploy --undo", "cannot be combined")
	n.refuses("appctl -p shop restore --deploy", "there is no compose.yaml")
	n.says("cd shop; sed -i s/app:1/app:2/ compose.yaml; appctl restore --deploy -y; appctl exec db cat /rows/order /version", "paid later")
}

func TestAppctlFindsDataThatAServiceHasDropped(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=any").first
	write := func(volumes string) {
		n.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services: {db: {image: "${IMAGE}", command: sleep 9999, volumes: [`+volumes+`]}}`)
	}
	n.WriteFile("/shop/.env", "IMAGE=127.0.0.1:5000/app:1\n")
	write("/rows, /cache, ./uploads:/uploads")
	n.says("cd shop; appctl deploy; appctl exec db sh -c 'for dir in rows cache uploads; do echo kept >/$dir/file; done'", "127.0.0.1:5000/app:1@")
	n.refuses("cd shop; appctl backup", "service db: no backup has ./uploads")
	write("/rows")
	n.says("cd shop; appctl deploy --empty-volumes db --yes; appctl stop")
	n.says("cd shop; appctl leftovers --delete --yes; appctl leftovers -o json", "the anonymous volume", "./uploads", "[]")
	n.says("cd shop; appctl start; appctl exec db cat /rows/file", "kept")
}

func TestAppctlOnTwoNodes(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	first, second := l.first, l.join("--watcher")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: ["rows:/rows"], x-corebox: {backup: {`+v.settings("db")+`}}}
  web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}
volumes: {rows: {}}`)
	first.WriteFile("/blog/compose.yaml", `
x-corebox: {settle: 0s}
services: {web: {image: 127.0.0.1:5000/app:1, command: "sh -c 'echo hello; exec sleep 9999'"}}`)
	first.says("cd shop; appctl deploy; appctl exec db sh -c 'echo paid >/rows/order'; cd ../blog; appctl deploy")
	second.runs("blog-web-1")
	first.says("cd shop; appctl backup; appctl restore --yes")
	first.says("cd blog; appctl move --to n1; cd ../shop; appctl move --to n2; appctl deploy; appctl exec db cat /rows/order", "paid")
	first.runs("blog-web-1")
	second.runs("shop-db-1 shop-web-1")
	require.NotContains(t, first.says("appctl leftovers --all --delete --yes", "shop n1 the volume shop_rows", "shop n1 a replaced copy of the volume shop_rows (20"), "deleted")
	first.says("appctl leftovers --all --delete --copies --yes", "n1: deleted 2 of the leftovers of shop")
	first.says("appctl -p shop exec db cat /rows/order", "paid")
	first.says("cd blog; sed -i 's/settle:/selector: \"\", &/' compose.yaml; appctl deploy; appctl logs", "n1 web-1: hello", "n2 web-1: hello")
	first.says("appctl -p shop backup")
	second.PowerOff()
	first.await("is down with its node", "appctl -p shop status")
	require.NotContains(t, first.says("cd shop; appctl restore -y --to n1; appctl deploy; appctl exec db cat /rows/order", "paid"), "constraints")
	first.runs("blog-web-1 shop-db-1 shop-web-1")
}

func TestARollbackStaysOnTheNodeOfAMove(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=any")
	first, second := l.first, l.join("--watcher")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services:
  db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: ["rows:/rows"], environment: {VERSION: first}}
  web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}
volumes: {rows: {}}`)
	const show = "; appctl exec db sh -c 'echo $VERSION $(cat /rows/order)'"
	first.says("cd shop; appctl deploy --node n1; appctl exec db sh -c 'echo open >/rows/order'")
	first.says("cd shop; sed -i s/first/second/ compose.yaml; appctl deploy; appctl move --to n2")
	first.says("cd shop; appctl exec db sh -c 'echo paid >/rows/order'; appctl rollback -y"+show, "first paid")
	first.says("cd shop; appctl rollback -y 2"+show, "second paid")
	second.runs("shop-db-1 shop-web-1")

	second.PowerOff()
	first.await("is down with its node", "appctl -p shop status")
	first.refuses("cd shop; appctl rollback -y 2", "--empty-volumes db")
	first.says("cd shop; appctl rollback -y --empty-volumes db 2"+show, "second open")
}

func TestANodeThatWasRemovedByMistakeReturnsWithItsData(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=any")
	first, second := l.first, l.join("--watcher")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services: {db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: [/rows]}}`)
	first.says("cd shop; appctl deploy --node n2; appctl exec db sh -c 'echo paid >/rows/order'")
	first.says("nodectl remove n2 2>&1", "n2 has the data of shop", "'sudo nodectl leave'")
	second.await("expelled", "nodectl cluster 2>&1")
	second.says("nodectl leave; nodectl join " + first.MustRun("nodectl", "ticket", "--watcher"))
	first.await("shop: running", "appctl -p shop status")
	first.says("appctl -p shop exec db cat /rows/order", "paid")
}

func TestALostNodeIsRemovedBeforeItsRestore(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	l := v.newLab()
	first, second := l.first, l.join("--watcher")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services: {db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: ["rows:/rows"], x-corebox: {backup: {`+v.settings("db")+`}}}}
volumes: {rows: {}}`)
	first.WriteFile("/blog/compose.yaml", `
x-corebox: {settle: 0s}
services: {web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}}`)
	first.says("cd blog; appctl deploy --node n2; cd ../shop; appctl deploy --node n2; appctl exec db sh -c 'echo paid >/rows/order'; appctl backup")
	first.says("cd shop; sed s/of-restic/outdated/ compose.yaml >outdated.yaml; appctl deploy -y -f outdated.yaml")
	second.PowerOff()
	first.await("is down with its node", "appctl -p shop status")
	first.says("nodectl remove n2")
	first.await("if n2 is lost, run 'nodectl replace --lost n2 NEW', or restore only this backup with 'appctl restore -p shop --to NODE'", "nodectl problems")
	first.await("'appctl move -p blog --to NODE'", "nodectl problems")
	first.refuses("cd shop; appctl deploy", "n2 is gone, so restore a backup with 'appctl restore -p shop --to NODE'")
	first.refuses("cd shop; appctl restore -y --to n1", "--deploy takes those of your Compose file")
	first.says("cd shop; appctl restore -y --to n1 --deploy; appctl exec db cat /rows/order; appctl move -p blog --to n1", "paid")
	first.runs("blog-web-1 shop-db-1")

	first.says("cd shop; appctl deploy -p staging; appctl exec -p staging db sh -c 'echo test >/rows/order'; appctl backup -p staging")
	all := first.snapshots("db")
	first.says("appctl restore -p shop --dry-run --snapshot "+all[len(all)-1].ID+" 2>&1", `another service or application ("staging")`)
}

func TestALostNodeWithDataThatHasNoBackup(t *testing.T) {
	t.Parallel()
	l := newLab(t, "role=any")
	first, second := l.first, l.join("--watcher")
	first.WriteFile("/shop/compose.yaml", `
x-corebox: {settle: 0s}
services: {db: {image: 127.0.0.1:5000/app:1, `+politely+`, volumes: ["rows:/rows"]}}
volumes: {rows: {}}`)
	first.says("cd shop; appctl deploy --node n2")
	second.PowerOff()
	first.await("is down with its node", "appctl -p shop status")
	const wayOn = "appctl deploy -p shop --node n1 --empty-volumes db"
	first.refuses("cd shop; appctl restore -y --to n1", "appctl deploy -p shop --node NODE --empty-volumes db")
	first.refuses("cd shop; appctl move --to n1", wayOn)
	first.refuses("cd shop; appctl deploy --node n1", "that node is down, and the service has no backup")
	first.says("cd shop; " + wayOn + " --yes")
	first.runs("shop-db-1")
}

func TestADryRunOffersTheRestore(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	file := `
x-corebox: {settle: 0s}
services: {db: {image: 127.0.0.1:5000/app:1, ` + politely + `, volumes: ["rows:/rows"], x-corebox: {backup: {` + v.settings("db") + `}}}}
volumes: {rows: {}}`
	const dryRun, offer = "cd shop; appctl deploy --dry-run 2>&1", "run 'appctl restore -p shop db' instead"
	n := v.newLab().first
	n.WriteFile("/shop/compose.yaml", file)
	n.says("cd shop; appctl deploy; appctl backup")
	require.NotContains(t, n.says(dryRun), offer, "its backup is empty too")
	n.inside("db", "busybox seq 9999 >/rows/orders")
	require.NotContains(t, n.says(backUp+"; "+dryRun), offer)
	n.inside("db", "rm /rows/orders")
	n.says(dryRun, offer)
	n.says("appctl -p shop rm -y; "+dryRun, offer, "starts without a backup first")
	n.says("appctl -p shop leftovers --delete -y; "+dryRun, offer)
}

func TestAnUnchangedDeployFailsWithoutItsListener(t *testing.T) {
	n := newLab(t, "a=b").first
	n.deploy("shop", `services: {web: {<<: *app, ports: ['8080:80'], stop_grace_period: 1s, command: [sh, -c, 'httpd -p 80; exec sleep 9999']}}`)
	n.says("cd shop; appctl deploy; appctl exec web busybox killall httpd")
	n.await("fails its check", "appctl status -p shop || true")
	for _, verb := range []string{"deploy", "start"} {
		n.refuses("cd shop; appctl "+verb, "fails its check", "'appctl restart -p shop web'")
	}
	n.says("cd shop; appctl restart web; appctl deploy; appctl stop")
	n.deploy("shop", `services: {web: {<<: *app, ports: ['8080:80'], stop_grace_period: 1s}}`)
	n.refuses("cd shop; appctl deploy --timeout 10s", "fails its check") // its port has worked before the stop
}
