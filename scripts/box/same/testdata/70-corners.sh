# Restarts, streams, volumes, networks and builds where they are seldom looked at.
docker run -d --name corner --restart always busybox sh -c 'sleep 1; exit 3'; docker wait corner >/dev/null; docker rm -f corner
docker run -d --name corner --rm busybox sleep 100; docker restart -t 0 corner; docker ps --format '{{.Names}}' -f name=^corner$; docker rm -f corner
docker run --name corner --log-opt max-size=10k --log-opt max-file=3 busybox busybox seq 5000 >/dev/null; docker logs --tail 200 corner | wc -l; docker logs --tail 1 corner; docker rm corner
docker run --rm -t busybox sh -c 'seq 100000' | wc -l
docker run -d --name corner busybox sleep 1000; head -c 30000000 /dev/zero | docker exec -i corner wc -c
docker exec corner sh -c '(sleep 0.3; echo late) | cat &'
docker exec corner busybox mkfifo /fifo; docker cp corner:/fifo - | tar -t; docker commit corner c1; docker export corner | tar -t | grep -c fifo
docker run --rm --pid container:corner --ipc host busybox sh -c 'sleep 77 & echo x'; docker top corner | grep -c 'sleep 77'
docker exec corner sh -c 'echo hi >/.wh.bin; rm /bin/wc;'; docker diff corner | sort; docker rm -f corner
docker volume create -o type=tmpfs -o device=tmpfs -o o=size=1m,uid=7 tt; docker run -d --name corner -v tt:/t busybox sleep 100; docker run --rm -v tt:/t busybox sh -c 'stat -c %u /t; touch /t/a'; docker run --rm -v tt:/t busybox ls /t; docker rm -f corner; docker run --rm -v tt:/t busybox ls /t; docker volume rm tt
mkdir -p keep; echo x >keep/x; docker volume create -o type=none -o device=$PWD/keep -o o=bind bb; docker run --rm -v bb:/b busybox ls /b; docker volume rm bb; ls keep
docker run --rm --mount type=tmpfs,dst=/t,readonly busybox touch /t/a
docker run --rm -v /etc/passwd busybox true 2>/dev/null
docker run --rm --tmpfs /a -v /a/b busybox ls /a
docker run --rm --group-add mine --group-add 99 -u me:5 busybox id
docker run --rm --cap-drop ALL --cap-add net_raw busybox grep CapEff /proc/self/status
docker run --rm --entrypoint '' -e A -e B= -e PATH=/bin busybox env | sort
docker run --rm --network none busybox sh -c 'ls /sys/class/net; ping -c1 -q localhost >/dev/null; cat /etc/hosts | wc -l'
docker run --rm --network-alias x busybox true
docker network create --subnet 10.55.0.0/30 tiny; docker run -d --name corner --network tiny busybox sleep 100; docker run --rm --network tiny busybox true 2>/dev/null; docker rm -f corner; docker network rm tiny
docker network create -o com.docker.network.driver.mtu=1300 -o com.docker.network.bridge.host_binding_ipv4=127.0.0.1 m; docker run -d --name corner -p 7777:80 --network m busybox sleep 100; docker port corner; docker exec corner cat /sys/class/net/eth0/mtu; docker rm -f corner; docker network rm m
docker network create -o com.docker.network.bridge.name=waytoolongnameforadevice bad 2>/dev/null; docker network ls -qf name=bad | wc -l
docker network create -o com.docker.network.bridge.name=lo bad2 2>/dev/null; docker network ls -qf name=bad2 | wc -l
docker network create --internal i; docker run --rm --network i -p 7778:80 busybox true; docker network rm i
printf 'FROM busybox\nHEALTHCHECK CMD echo a\n' | docker build -q -t h -; docker create --name corner --health-interval 1s h; docker inspect -f '{{.Config.Healthcheck.Test}}' corner; docker rm corner
printf 'FROM busybox\nENV A=1 B=$A\nENV C=${A:+x}\nUSER me\nWORKDIR /w\nRUN id >/dev/null\nEXPOSE ${A}0\nSTOPSIGNAL 9\n' | docker build -q -t h -; docker inspect -f '{{json .Config.Env}} {{.Config.ExposedPorts}}' h; docker run --rm h stat -c %u /w
printf 'FROM busybox\nCMD ["a"]\nENTRYPOINT ["echo"]\n' | docker build -q -t h -; docker run --rm h
printf 'FROM scratch\nLABEL a=b\n' | docker build -q -t h -; docker create --name corner h x; docker export corner | tar -t | grep -c dockerenv; docker rm corner
docker save busybox | gzip | docker load; docker save busybox | head -c 100000 | docker load >/dev/null 2>&1
echo junk | docker import - >/dev/null 2>&1
docker rmi h c1 >/dev/null; docker image prune -f >/dev/null
