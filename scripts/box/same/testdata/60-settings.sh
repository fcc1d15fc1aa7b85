# Settings and their corners, as people meet them.
docker run --rm --memory 20m --memory-swap 20m busybox busybox dd if=/dev/zero of=/dev/null bs=50M count=1
docker run --name refused --cpuset-cpus 999 busybox true; docker ps -aq --filter name=refused | xargs -r docker rm
docker run --rm --cpus 999 busybox true
docker run --rm --sysctl net.ipv4.nothing=1 busybox true 2>/dev/null
docker run --rm --log-opt max-size=lots busybox true 2>/dev/null
docker run --rm --stop-signal NONE busybox true
docker run --rm busybox cat /proc/self/oom_score_adj
docker run --rm busybox sh -c 'umask; stat -c "%a %u %n" / /etc/hosts /dev/shm; grep -E "^(Cap|Seccomp:)" /proc/self/status'
docker run --rm --read-only busybox sh -c 'echo x >>/etc/hosts'
docker run --rm -u 1000 -w /new/place busybox sh -c 'pwd; echo $HOME; echo x >/dev/stdout'
docker run --rm --hostname a --domainname b.test busybox busybox tail -n 1 /etc/hosts
docker run --rm --add-host six:fd00::1 busybox grep six /etc/hosts
docker run --rm --init busybox sh -c 'exit 9'
docker run --rm --init busybox missing 2>/dev/null
docker run --rm --device /dev/zero:/dev/other:r busybox head -c 0 /dev/other
echo own >hosts; docker run --rm -v $PWD/hosts:/etc/hosts:ro busybox cat /etc/hosts
docker run --rm --mount type=tmpfs,dst=/t,tmpfs-size=1m,tmpfs-mode=700 busybox sh -c 'stat -c %a /t; df /t'
head -c 20000000 /dev/zero | docker run --rm -i busybox cat | wc -c
printf 'a\020\021b' | docker run --rm -i busybox busybox od -c
docker run --rm busybox head -c 3000000 /dev/zero | (sleep 11; wc -c)
docker create --name never busybox missing; docker start never 2>/dev/null; docker inspect -f '{{.State.Status}} {{.State.ExitCode}}' never; docker rm never
docker run -di --name reader busybox cat; (echo one | timeout --foreground -s KILL 2 docker attach reader) >/dev/null 2>&1; docker inspect -f '{{.State.Status}}' reader; docker rm -f reader
docker run -d --name set --memory 100m -v /data busybox sleep 1000
docker exec set sh -c 'sleep 100 >/dev/null 2>&1 & echo left'
docker exec -e HOME=/mine -u 5 set sh -c 'echo $HOME; grep CapEff /proc/self/status'
docker exec -w /nowhere set true >/dev/null 2>&1 || echo failed
docker inspect -f '{{.HostConfig.LogConfig.Type}} {{.HostConfig.RestartPolicy.Name}}' set
docker update --cpus 0.5 --pids-limit 50 set; docker inspect -f '{{.HostConfig.NanoCpus}}' set
docker pause set; docker stop -t 1 set; docker inspect -f '{{.State.Status}} {{.NetworkSettings.IPAddress}}|{{.NetworkSettings.Networks.bridge.IPAddress}}' set
docker start set; docker pause set; docker rm -fv set
docker create --name fresh -v kept:/deep/data busybox cat /deep/data/hosts; docker cp hosts fresh:/deep/data/; docker start -a fresh; docker rm fresh
docker run -d --name guarded -v kept:/data:ro busybox sleep 1000; docker cp hosts guarded:/data/other 2>/dev/null; docker exec guarded ls /data
docker cp guarded:/etc/hostname - | tar -xO; docker rm -f guarded; docker volume rm kept
docker run -d --name again --restart on-failure:2 busybox sh -c 'echo try; exit 4'; until [ "$(docker inspect -f '{{.State.Status}} {{.RestartCount}}' again)" = 'exited 2' ]; do sleep 0.2; done; docker logs again; docker rm again
docker run --name moved busybox sh -c 'mkdir /d; echo x >/d/f; chown 5:6 /d; chmod 750 /d'; docker commit moved first; docker rm moved
docker run --name moved first sh -c 'mv /d /e; mkdir /d; chown 7 /d; chmod 600 /e/f'; docker commit moved second; docker rm moved
docker run --rm second sh -c 'stat -c "%a %u %n" /d /e /e/*; ls /d; cat /e/f'
docker run --rm -v /e second stat -c '%a %u:%g' /e
printf 'FROM second\nCOPY hosts /e/\nWORKDIR /d\nCOPY hosts /tmp/\n' >Dockerfile.own; tar -c hosts Dockerfile.own | docker build -q -t third -f Dockerfile.own -; docker run --rm third stat -c '%a %u %n' /d /e /tmp
printf 'FROM busybox\nCMD ["x"]\n' | docker build -q -t fourth -; printf 'FROM fourth\nENTRYPOINT ["echo"]\n' | docker build -q -t fifth -; docker run --rm fifth
printf 'FROM busybox\nARG A=1\nARG A=2\nRUN echo $A $http_proxy >/a\n' | docker build -q --build-arg http_proxy=p -t sixth -; docker run --rm sixth cat /a
printf 'FROM busybox\nRUN mkdir /real; ln -s /real /link\nCOPY hosts /link/\n' >Dockerfile.own; tar -c hosts Dockerfile.own | docker build -q -t seventh -f Dockerfile.own -; docker run --rm seventh ls /real
docker run -d --name holder seventh sleep 1000; docker rmi -f seventh >/dev/null; docker image prune -f >/dev/null; docker exec holder cat /real/hosts; docker rm -f holder
docker rmi first second third fourth fifth sixth >/dev/null
docker network create back; docker run -d --name one --network back busybox sleep 1000; docker run --rm --network container:one busybox grep -c 127.0.0.11 /etc/resolv.conf
docker run --rm --network $(docker network inspect -f '{{.ID}}' back) busybox ping -c 1 -q one >/dev/null
docker rm -f one; docker network rm back
docker network create --subnet 10.77.0.0/24 --gateway 10.78.0.1 astray 2>/dev/null
docker run --rm --network missing busybox true
docker rm $(docker create --network host -p 1:1 busybox)
printf 'FROM busybox\nRUN mkdir /v\nVOLUME /v\nCOPY hosts /v/\n' >Dockerfile.own; tar -c hosts Dockerfile.own | docker build -q -t eighth -f Dockerfile.own -; docker run --name stopped eighth ls /v
docker rmi -f eighth >/dev/null; docker image prune -f >/dev/null; docker start -a stopped; docker rm -v stopped
mkdir guarded; docker run --name sly -v $PWD/guarded:/ro:ro busybox busybox ln -s /ro /way; docker cp hosts sly:/way/ 2>/dev/null; ls guarded
cp hosts capable; /sbin/setcap cap_kill=ep capable; docker cp capable sly:/; docker cp sly:/capable - | grep -ac security.capability; docker rm sly
