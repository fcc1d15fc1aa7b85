# Runs `box build` with the Containerfile, on a boxd of its own. It needs its own mounts.
# Usage: sh -eu containerfile.sh DIR ARGUMENT...
#
# No registry is needed: the base image is a new Debian with this host's Go, as golang:trixie is.
# The engine leaves the host's network as it is.
dir=$1
shift
mkdir "$dir/bin"
for applet in box boxd boxnet boxshim runc; do ln -s "$PWD/build/corebox" "$dir/bin/$applet"; done
run=$(mktemp -d) # short, for sockets
export PATH="$dir/bin:$PATH" DOCKER_HOST="unix://$run/docker.sock" DOCKER_CONFIG="$dir/config"
boxd -H "$DOCKER_HOST" --data-root "$dir/data" --exec-root "$run/exec" --bridge none --iptables=false --ip-forward=false &
engine=$!
trap 'kill $engine; wait; rm -rf "$run"' EXIT

mmdebstrap --quiet --variant=apt --include=make --dpkgopt=force-unsafe-io trixie "$dir/base"
cp -RL "$(go env GOROOT)" "$dir/base/usr/local/go"
until box version >/dev/null 2>&1; do kill -0 $engine; sleep 0.1; done
tar -C "$dir/base" -c . | box import -c 'ENV PATH=/usr/local/go/bin:/usr/sbin:/usr/bin GOTOOLCHAIN=local' - golang:trixie

# The build gets this host's compiled packages. Go uses one only for the same source, compiler and flags.
printf 'FROM golang:trixie\nRUN --mount=type=cache,id=corebox-go,target=/cache mkdir -p /cache/build/here\n' | box build --network host -q -
mark=$(find "$dir/data" -path '*/build/here')
mkdir "$dir/upper" "$dir/work"
mount -t overlay -o "lowerdir=$(go env GOCACHE),upperdir=$dir/upper,workdir=$dir/work" overlay "${mark%/here}"

box build -f Containerfile --network host --progress plain "$@"
