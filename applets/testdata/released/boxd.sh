# $OLD is the released binary; the applets on PATH are this version's.
ip link set lo up
export DOCKER_HOST=unix://$PWD/socket DOCKER_CONFIG=$PWD/config
trap 'box rm -f running stopped; kill $pid; wait $pid' EXIT
start() {
	"$@" --host "$DOCKER_HOST" --data-root "$PWD/root" --exec-root "$PWD/run" 2>>log &
	pid=$!
	for _ in $(seq 600); do box version >/dev/null 2>&1 && return; sleep 0.1; done
	tail log; exit 1
}
dump() {
	box image inspect -f '{{.Id}} {{.RepoTags}} {{.RootFS.Layers}}' busybox committed:v1
	box inspect -f '{{.Id}} {{.Image}} {{.State.Status}} {{.State.ExitCode}} {{.State.Pid}} {{.Config.Env}} {{.Config.Labels}} {{.HostConfig.RestartPolicy.Name}}' stopped running
	box inspect -f '{{.NetworkSettings.Networks.back.IPAddress}}' running
	box network inspect -f '{{.Id}} {{(index .IPAM.Config 0).Subnet}}' back
	box volume inspect -f '{{.Name}} {{.Labels}}' data
	box logs stopped
	box diff stopped | sort
	box exec running cat /data/kept
	box run --rm --network none committed:v1 cat /written
}

start "$OLD" boxd
mkdir -p fs/bin
cp /bin/busybox fs/bin
for tool in sh cat sleep; do ln -s busybox fs/bin/$tool; done
tar -C fs -c . | "$OLD" box import - busybox
"$OLD" box network create --subnet 10.99.0.0/24 back
"$OLD" box volume create --label team=a data
"$OLD" box run --name stopped --network none -v data:/data -e A=b -l c=d busybox sh -c 'echo logged; echo in the volume >/data/kept; echo in the layer >/written; exit 3' || [ $? = 3 ]
"$OLD" box commit stopped committed:v1
"$OLD" box tag committed:v1 example.com/tagged:v2
"$OLD" box run -d --name running --network back --restart always -v data:/data busybox sleep 1000
dump >want
[ "$(grep -cE '^(logged|in the volume|in the layer)$' want)" = 3 ]
kill $pid
wait $pid

start boxd
dump >got
diff want got
box restart -t 0 running
[ "$(box exec running cat /data/kept)" = 'in the volume' ]
[ "$(box info -f '{{len .Warnings}}')" = 0 ]

# The release can take over again, also after this version has rewritten an image's record.
box tag busybox busybox:new
dump >want
kill $pid
wait $pid
start "$OLD" boxd
dump >got
diff want got
