# What Kamal 2 has a server do for bootstrap, deploy, logs, prune and remove. Kamal is a Ruby gem that
# Debian lacks, so its commands are spelled out here.
set -e
labels='--filter label=service=app --filter label=destination= --filter label=role=web'
active='--filter status=running --filter status=restarting'
container() { docker container ls --all --filter 'name=^app-web-v1$' --quiet; }
tar -cC /mnt/programs busybox | docker import -c 'LABEL service=app' - app:v1 >/dev/null # in place of a pull

docker -v | grep -q '^Docker version'
docker version >/dev/null
[ "${EUID:-$(id -u)}" -eq 0 ] || sudo -nl usermod >/dev/null
id -nG "${USER:-$(id -un)}" | grep -qw docker
docker network create kamal >/dev/null

mkdir -p .kamal/apps/app/env && mkdir .kamal/lock-app && echo "ZGVwbG95aW5nCg==" >.kamal/lock-app/details
stat .kamal/lock-app >/dev/null && cat .kamal/lock-app/details | base64 -d
echo WORD=serving >.kamal/apps/app/env/web.env
docker inspect -f '{{ .Config.Labels.service }}' app:v1 | grep -qx app
docker run --detach --restart unless-stopped --name app-web-v1 --network kamal --hostname node-1 --env KAMAL_VERSION="v1" \
	--env-file .kamal/apps/app/env/web.env --log-opt max-size="10m" --label service="app" --label role="web" --label destination \
	app:v1 /busybox sh -c 'echo $WORD $KAMAL_VERSION; exec /busybox sleep 9999' >/dev/null
docker tag app:v1 app:latest
sh -c "docker ps --latest --format '{{.Names}}' $labels $active --filter ancestor=\$(docker image ls --filter reference=app:latest --format '{{.ID}}')" |
	head -1 | while read line; do echo ${line#app-web-}; done
container | xargs docker inspect --format '{{if .State.Health}}{{.State.Health.Status}}{{else}}{{.State.Status}}{{end}}'
mkdir -p .kamal && echo "[ops] booted v1" >>.kamal/app-audit.log

container | xargs docker stop -t 1 >/dev/null
container | xargs docker logs --timestamps --tail 100 2>&1 | grep -o 'serving.*'
docker container ls --all $labels --format '{{ .Names }}'
docker ps -q -a --filter label=service=app --filter status=created --filter status=exited --filter status=dead | tail -n +1 |
	while read container_id; do docker rm $container_id; done >/dev/null
docker image prune --force --filter label=service=app >/dev/null
docker ps -qa | wc -l
tail -n 50 .kamal/app-audit.log
rm .kamal/lock-app/details && rm -r .kamal/lock-app
