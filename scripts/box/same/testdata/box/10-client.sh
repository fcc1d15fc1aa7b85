docker ps -a
docker run -d --name table -p 127.0.0.1:8080:80 --label a=b busybox sleep 1000
docker ps
docker ps --no-trunc --size
docker ps --format json | jq -c 'keys'
docker ps --format 'table {{.Names}}\t{{.Labels}}'
docker ps --format '{{.Magic}}'
docker container ls -q | wc -l
docker images
docker image ls --tree
docker network ls
docker volume create data; docker volume ls
docker volume inspect --format json data | jq -c '.[0]|keys'
docker volume rm data missing
docker stats --no-stream --format '{{.Name}} {{.PIDs}}'
docker top table | head -1
docker top
docker port table | wc -l
docker inspect --format '{{range .Mounts}}{{end}}{{json .Config.Labels}}' table
docker inspect --format '{{.Magic}}' table
docker inspect --type image table
docker rm -f table
docker run
docker run --magic busybox
docker run --memory much busybox
docker run -p 1:2:3:4 busybox
docker run --help | grep -oE '^ +(-., )?--[a-z0-9-]+' | tr -d ' '
docker build --help | grep -oE '^ +(-., )?--[a-z0-9-]+' | tr -d ' '
docker container
docker container --help
docker container magic
docker magic
docker ps magic
docker -H tcp://127.0.0.1:1 ps
docker -H magic ps
docker --context missing ps
docker context ls -q
docker version --format '{{.Server.APIVersion}} {{.Client.APIVersion}}'
docker info --format '{{.Driver}} {{.ServerVersion}}'
docker login -u me -p x 127.0.0.1:1
docker __complete run --netw
docker __complete network rm ''
docker events --since 1h --until 0s --filter type=container --format '{{.Action}}' | sort -u
docker system prune -f
docker run --umask 022 busybox true
