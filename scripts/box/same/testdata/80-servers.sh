# What servers do, and the images of distributions.
printf 'FROM busybox\nRUN mkdir -p /run/lock /var /doc/a; touch /doc/a/1 /doc/2; busybox ln -s /run /var/run; busybox ln -sf /run/log /dev/log; touch /run/log; busybox syslogd -O /dev/null; until test -S /run/log; do sleep 0.1; done\n' | docker build -q -t server -; docker run --rm server ls /run/lock /run/log
docker run --name server server sh -c 'busybox ln -s /run/log /dev/log; touch /run/log; busybox syslogd -O /dev/null; until test -S /run/log; do sleep 0.1; done'; docker rmi $(docker commit server) >/dev/null; docker cp server:/run - | tar -t | grep lo; docker export server >/dev/null && docker rm server
docker run --rm -v /var/run server ls -d /run/lock
docker run --name server server sh -c 'rm -r /doc; mkdir -p /doc/a'; docker diff server | sort; docker rm server
docker create --name server server echo still; docker rmi -f $(docker images -q server) | head -1; docker start -a server; docker ps -af name=server --format '{{.Image}}'; docker rm server
docker run -d --name server busybox sh -c 'trap "exit 5" TERM; echo up; sleep 100 & wait'; until docker logs server | grep -q up; do sleep 0.1; done; docker pause server; docker stop server; docker wait server; docker rm server
mkdir guarded; mount -t tmpfs -o noexec,nosuid x guarded; docker run --rm -v $PWD/guarded:/m busybox grep ' /m ' /proc/mounts; mount -o remount,bind,ro guarded; docker run --rm -v $PWD/guarded:/m busybox touch /m/x; umount guarded
mkdir gone; docker create --name server --mount type=bind,src=$PWD/gone,dst=/g busybox true; rmdir gone; docker start server 2>/dev/null; ls gone; docker rm server
docker run --rm -t -v /dev:/dev busybox ls /dev/null
docker run --rm -v /etc:/etc/passwd busybox true 2>/dev/null
docker run --rm -u me busybox sh -c 'echo a >/dev/stdout'
docker run -dt -u me --name server busybox sleep 100; docker top server -o pid,comm | wc -l; docker top server aux | wc -l; docker rm -f server
s=$(date +%s.%N); docker run -d --name server -v told:/v busybox sleep 100; docker rm -f server; docker volume rm told; docker events --since $s --until $(date +%s.%N) --format '{{.Type}} {{.Action}}' | grep -E 'kill|connect|volume create' | sort -u
docker run -d --name server --restart on-failure:1 busybox sh -c 'test -e /once || { touch /once; exit 1; }; echo up; sleep 100'; until docker logs server | grep -q up; do sleep 0.1; done; docker restart -t 0 server; docker inspect -f '{{.RestartCount}}' server; docker rm -f server
docker run --name server busybox /etc 2>/dev/null; docker inspect -f '{{.State.ExitCode}}' server; docker rm server
printf 'FROM busybox\nRUN chmod 775 /etc && busybox chown 7:8 /etc\n' | docker build -q -t server:1 -t server:2 -; docker run --rm server:1 stat -c '%a %u' /etc
docker save server | tar -xO manifest.json | grep -o 'server:.'; docker rmi server:1 server:2 >/dev/null
docker run --name server -l a=b -e C=d --log-opt labels=a --log-opt env-regex=^C busybox echo x; docker logs --details server; docker rm server
docker volume create --label unused unused; docker volume prune -f --filter label=unused | grep -x unused
# What programs other than docker's own client ask for.
c() { curl -s -o /dev/null -w '%{http_code}\n' --unix-socket ${DOCKER_HOST#unix://} -H content-type:application/json "$@"; }; c -d '{"Image":"busybox","Entrypoint":"ls","Cmd":"/only","HostConfig":{"Binds":["/only"]}}' x/containers/create?name=/server; c -L x/containers//server/json; docker start -a server && docker rm -v server
s=$(date +%s.%N); docker run --rm busybox true; curl -s --unix-socket ${DOCKER_HOST#unix://} "x/v1.41/events?since=$s&until=$(date +%s.%N)" | grep -o '"status":"start","id":"[0-9a-f]*","from":"busybox"'
curl -s --unix-socket ${DOCKER_HOST#unix://} x/v1.41/images/busybox/json | jq -c '[.Config.User, .Config.WorkingDir, .Author, .VirtualSize == .Size]'; docker info -f '{{ne .ID ""}}'
docker network create servers; docker run -d --name server --network servers --link-local-ip 169.254.1.1 busybox sleep 100; nsenter --net=$(docker inspect -f '{{.NetworkSettings.SandboxKey}}' server) ip -o -4 address | wc -l; docker rm -f server; docker network rm servers
printf 'FROM busybox\nRUN sleep 777\n' | docker build -q - >/dev/null 2>&1 & until docker ps --no-trunc | grep -q 'sleep 777'; do sleep 0.1; done; kill -9 $!; while docker ps -a --no-trunc | grep -q 'sleep 777'; do sleep 0.1; done
printf 'FROM busybox\nVOLUME data\n' | docker build -q -t server -; docker run --rm server ls -d /data; docker rmi server >/dev/null
mkdir labelled; cd labelled; echo 'FROM scratch' >Dockerfile; cp /bin/busybox .; docker build --label 'a=$b' --cache-from busybox -t server . | tail -1; docker inspect -f '{{.Config.Labels}}' server; docker save $(docker images -q busybox:latest) | docker load; docker rmi server >/dev/null
cd labelled; echo 'ENV A=b' >>Dockerfile; tar -c Dockerfile | curl -s --unix-socket ${DOCKER_HOST#unix://} -H content-type:application/x-tar --data-binary @- x/build?t=server | tail -1 | jq .stream; docker rmi server >/dev/null
docker create --name server busybox; docker create --name user --link server:db busybox; docker rm --link server 2>/dev/null; docker rm --link /user/db; docker inspect -f '{{.HostConfig.Links}} {{.HostConfig.Runtime}}' user; docker rm user server
