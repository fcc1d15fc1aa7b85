# What servers do, and the images of distributions.
printf 'FROM busybox\nRUN mkdir -p /run/lock /var /doc/a; touch /doc/a/1 /doc/2; busybox ln -s /run /var/run; busybox ln -sf /run/log /dev/log; touch /run/log; busybox syslogd -O /dev/null; until test -S /run/log; do sleep 0.1; done\n' | docker build -q -t server -; docker run --rm server ls /run/lock /run/log
docker run --name server server sh -c 'busybox ln -s /run/log /dev/log; touch /run/log; busybox syslogd -O /dev/null; until test -S /run/log; do sleep 0.1; done'; docker rmi $(docker commit server) >/dev/null; docker cp server:/run - | tar -t | sort; docker export server >/dev/null && docker rm server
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
