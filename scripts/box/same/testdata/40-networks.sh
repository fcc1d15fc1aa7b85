docker network ls --format '{{.Name}} {{.Driver}} {{.Scope}}' | sort
docker network create --label a=b --subnet 10.99.0.0/24 --gateway 10.99.0.9 lan
docker network create twice; docker network create twice; docker network rm $(docker network ls -qf name=twice)
docker network create --subnet 10.99.0.0/16 overlap
docker network create -d magic x1
docker network inspect -f '{{.Name}} {{.Driver}} {{.Internal}} {{.IPAM.Config}} {{.Labels}}' lan
docker network inspect missing
docker run -d --name one --network lan --network-alias uno busybox sleep 1000
docker run --rm --network lan busybox nslookup one | grep -c 10.99.0
docker run --rm --network lan busybox nslookup uno | grep -c 10.99.0
docker run --rm --network lan busybox ping -c 1 -W 5 one | grep -c '1 packets received'
docker run --rm --network lan busybox cat /etc/resolv.conf | grep nameserver
docker run --rm --network lan --ip 10.99.0.50 busybox grep -c 10.99.0.50 /etc/hosts
docker run --rm --network lan --ip 10.98.0.50 busybox true
docker run --rm --network missing busybox true
docker run --rm --network none busybox ls /sys/class/net
docker run --rm --network container:one busybox sh -c 'grep -c 10.99.0 /proc/net/fib_trie > /tmp/n; test -s /tmp/n && echo shared'
docker run --rm --network container:missing busybox true
docker network rm lan
docker network connect bridge one
docker inspect -f '{{range $k, $v := .NetworkSettings.Networks}}{{$k}} {{end}}' one
docker network connect bridge one
docker network disconnect bridge one
docker network disconnect bridge one
docker rm -f one
docker network rm lan
docker network rm lan
docker network rm bridge
docker network create --internal closed
docker run --rm --network closed busybox sh -c 'grep -c "^eth0.00000000" /proc/net/route'
docker network rm closed
docker network prune -f
docker run -d --name server -p 127.0.0.1::80 busybox httpd -f -p 80 -h /etc
curl -s "http://$(docker port server 80)/group" | head -1
docker port server | sed 's/:[0-9]*$/:PORT/'
docker port server 81
docker rm -f server
docker run -d --name db busybox sleep 1000
docker run -d --name app --link db:mysql busybox sleep 1000
docker exec app ping -c 1 -W 5 mysql | grep -c '1 packets received'
docker inspect -f '{{.HostConfig.Links}}' app
docker ps --filter name=db --format '{{.Names}}'
docker inspect -f '{{.Name}}' app/mysql
docker restart -t 0 db
docker exec app ping -c 1 -W 5 mysql | grep -c '1 packets received'
docker rm -f app db
docker run --rm --link missing busybox true
docker run --rm --add-host gate:host-gateway busybox grep -c gate /etc/hosts
