//go:build full

package helper_test

import "testing"

func TestARevertBringsBackAnonymousVolumes(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.sh("tar -C fs -c . | box import -c 'STOPSIGNAL KILL' -c 'VOLUME /data' - 127.0.0.1:5000/db; box push 127.0.0.1:5000/db")
	const options = "x-corebox: {settle: 0s}\n"
	n.WriteFile("/good.yaml", options+"services: {db: {image: 127.0.0.1:5000/db, command: sleep 9999, scale: 2, volumes: [/cache]}}")
	n.WriteFile("/bad.yaml", options+"services: {renamed: {image: 127.0.0.1:5000/db, command: /absent}}")
	n.says("nodectl group set --yes shop -f good.yaml")
	n.sh(`for i in 1 2; do box exec shop-db-$i sh -c "echo rows$i >/data/file; echo cached$i >/cache/file"; done`)
	n.refuses("nodectl group set --yes shop -f bad.yaml", "service renamed")
	n.says("for i in 1 2; do box exec shop-db-$i cat /data/file /cache/file; done", "rows1 cached1 rows2 cached2")
	n.says("box ps -a --format '{{.Names}}' | sort | xargs | sed 's/.*/[&]/'", "[shop-db-1 shop-db-2]")
}

func TestARetryOfTheBootRepeatsNoJob(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.WriteFile("/compose.yaml", `
x-corebox: {settle: 0s}
services: {job: {image: 127.0.0.1:5000/app:1, command: [sh, -c, echo ran], restart: "no"}}`)
	n.says("nodectl group set --yes shop -f compose.yaml")
	n.says("for i in 1 2 3; do box wait shop-job-1; box group compose boot; done; box wait shop-job-1; echo runs $(box logs shop-job-1 | wc -l)", "runs 2")
}

func TestARevertOfADeletionGetsTheImagesBack(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.WriteFile("/compose.yaml", "x-corebox: {settle: 0s, timeout: 20s}\nservices: {web: {image: 127.0.0.1:5000/app:1, command: sleep 9999}}")
	n.says("nodectl group set --yes shop -f compose.yaml")
	n.sh("mkdir -p etc/corebox/health.d; printf '#!/bin/sh\\nbox ps -q | grep -q .\\n' >etc/corebox/health.d/web; chmod +x etc/corebox/health.d/web")
	n.refuses("nodectl group delete --yes shop", "health check web")
	n.says("box ps --format '{{.Names}}'", "shop-web-1")
}
