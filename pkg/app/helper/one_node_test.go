//go:build full

package helper_test

import (
	"strings"
	"testing"
)

const shop = `
x-corebox: {settle: 1s, timeout: 3m}
services:
  db:
    image: 127.0.0.1:5000/app:1
    command: [sh, -c, 'echo started >>/data/starts; exec sleep 9999']
    volumes: [data:/data]
    secrets: [token]
    healthcheck: {test: [CMD, cat, /data/starts], interval: 1s, retries: 30}
  migrate:
    image: 127.0.0.1:5000/app:1
    command: [sh, -c, 'echo migrated >>/data/migrations; echo "because of $$PASSWORD"; exit ${MIGRATION:-0}']
    environment: [PASSWORD]
    volumes: [data:/data]
    depends_on: {db: {condition: service_healthy}}
  web:
    image: 127.0.0.1:5000/app:${TAG:-1}
    command: ${WEB:-httpd -f -p 8080 -h /www}
    ports: ["8080:8080"]
    env_file: web.env
    environment: {PASSWORD: "${PASSWORD}", PRICE: "5$$"}
    volumes: [./www:/www:ro, ./uploads:/uploads, /cache]
    configs: [motd]
    depends_on: {migrate: {condition: service_completed_successfully}}
  debug:
    image: 127.0.0.1:5000/absent
    profiles: [debug]
volumes: {data: }
configs: {motd: {content: hello}}
secrets: {token: {file: token.txt}}
`

func TestAProjectOnOneNode(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	for name, text := range map[string]string{
		"compose.yaml": shop, ".env": "PASSWORD=canary-of-dotenv\n", "web.env": "KEY=canary-of-env-file\n", "token.txt": "canary-of-secret", "www/index.html": "first",
	} {
		n.WriteFile("/shop/"+name, text)
	}
	const set, diff = "nodectl group set --yes shop -f shop/compose.yaml", "nodectl group diff shop -f shop/compose.yaml"
	public := n.says(diff, "db n1 (keeps data) 127.0.0.1:5000/app:1@", "migrate n1 (once)", "added")
	n.says(set, "revision 1 is on 1 of 1 nodes")
	n.runs("shop-db-1 shop-web-1")
	n.says("box compose -p shop ps; box compose -p shop logs migrate", "shop-web-1", "because of")
	n.says("cd var/lib/corebox/compose/shop; box compose ps", "shop-db-1")
	n.says(`box exec shop-web-1 sh -c 'echo $PASSWORD $KEY $PRICE; cat /motd /www/index.html; echo kept >/uploads/file; echo cached >/cache/file'`, "canary-of-dotenv canary-of-env-file 5$ hellofirst")
	n.says("box exec shop-db-1 cat /run/secrets/token", "canary-of-secret")
	n.says(set, "unchanged at revision 1")
	db, web := n.start("shop-db-1"), n.start("shop-web-1")

	// A changed file and a changed value restart their users, and nothing else.
	n.WriteFile("/shop/www/index.html", "second")
	n.WriteFile("/shop/web.env", "KEY=canary-changed\n")
	public += n.says(diff, "environment.KEY, file www/index.html") + n.says(diff+" -o json")
	n.says(set)
	if page, err := n.get(t.Context(), "http://10.77.0.1:8080/"); page != "second" || n.start("shop-web-1") == web {
		t.Errorf("after the change: %q, %v", page, err)
	}
	n.says("box exec shop-db-1 cat /data/migrations | wc -l", "2")
	web = n.start("shop-web-1")

	// Neither a mistyped tag nor a failed migration touches what runs.
	n.refuses("TAG=51 "+set, "cannot resolve the image")
	public += n.refuses("MIGRATION=3 TAG=1 WEB='sleep 9' "+set, "service migrate has failed (exit code 3)")
	if n.start("shop-web-1") != web || !strings.Contains(n.Log("noded"), "because of [redacted]") {
		t.Error("web was restarted, or the migration's output is lost")
	}
	public += n.refuses("WEB='sh -c exit' "+set, "service web has exited with code 0")
	n.WriteFile("/shop/sick.yaml", "services: {web: {healthcheck: {test: 'echo no $$PASSWORD; exit 1', interval: 1s, retries: 1}}}")
	public += n.refuses(set+" -f shop/sick.yaml --timeout 30s", "service web is unhealthy (exit code 1)", "web | [its health check] no [redacted]")
	if status := n.says("nodectl group status shop"); strings.Contains(status, "no [redacted]") {
		t.Errorf("every role can read the check's output: %s", status)
	}
	n.await("second", "box exec shop-web-1 wget -qO- 127.0.0.1:8080")

	// A rollback runs the digest that the tag had then.
	n.push("app:1", "moved")
	n.says("nodectl group rollback --yes shop --to 1")
	n.says("box exec shop-web-1 cat /version /www/index.html /uploads/file", "one firstkept")
	if n.start("shop-db-1") != db {
		t.Error("the database was restarted")
	}

	asNode := "c=var/lib/corebox/cluster; kvctl --endpoints https://127.0.0.1:2379 --cacert $c/ca.crt --cert $c/node.pem --key $c/node.pem get --prefix "
	public += n.says(asNode+"/", `"compose":1`) + n.says("nodectl group show shop", "${PASSWORD}") + n.says("nodectl group status shop") + n.Log("noded")
	public += n.says("nodectl logs --container shop-migrate-1", "because of")
	if at := strings.Index(public, "canary"); at >= 0 {
		t.Errorf("a value is shown: %s", public[max(0, at-200):at+10])
	}

	// After a boot without the store, the services start again, and the migration does not.
	migrations := n.sh("box exec shop-db-1 cat /data/migrations")
	n.PowerOff()
	n.sh("box kill shop-db-1 shop-web-1; box group compose boot")
	n.runs("shop-db-1 shop-web-1")
	if again := n.sh("box exec shop-db-1 cat /data/migrations"); again != migrations {
		t.Error("the migration ran at boot")
	}
	n.PowerOn()
	n.stopEngine() // PowerOn has emptied /run, where its socket was
	n.startEngine()

	n.await("no node has its config", "nodectl group delete shop")
	n.says("box ps -aq | wc -l; box volume ls -q; cd var/lib/corebox/compose/shop; find files parts -type f; cat files/project/uploads/file", "0 ", " shop_data files/project/uploads/file kept")
	n.says("nodectl group rollback --yes shop --to 1; box exec shop-web-1 cat /cache/file /uploads/file", "cached kept")
}
