# Builds the checkout's slot in a new Debian root, into DIR/SUITE/slot. It needs its own mounts.
# Usage: sh -eu build-in.sh DIR SUITE CHECKOUT UMASK TZ
#
# The root downloads and unpacks the lock's packages itself. From the host it gets Go, the modules,
# and the compiled packages without C code, whose keys in the cache cover all their input. What
# it adds to that cache stays its own.
root=$1/$2 suite=$2 checkout=$3
mmdebstrap --quiet --variant=apt --include=make --dpkgopt=force-unsafe-io "$suite" "$root" \
	"deb http://deb.debian.org/debian $suite main" "deb http://deb.debian.org/debian-security $suite-security main"
mkdir -p "$root$checkout" "$root/go" "$root/modules" "$root/cache" "$root.upper" "$root.work"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - |
	(umask "$4" && tar -x --no-same-permissions -C "$root$checkout")
mount --rbind /dev "$root/dev"
mount --rbind /proc "$root/proc"
mount --bind -o ro "$(go env GOROOT)" "$root/go"
mount --bind -o ro "$(go env GOMODCACHE)" "$root/modules"
mount -t overlay -o "lowerdir=$(go env GOCACHE),upperdir=$root.upper,workdir=$root.work" overlay "$root/cache"

umask "$4"
chroot "$root" env -i -C "$checkout" HOME=/root PATH=/go/bin:/usr/sbin:/usr/bin "TZ=$5" GOCACHE=/cache GOMODCACHE=/modules GOPROXY=off \
	"GOFLAGS=$(make -s --no-print-directory goflags)" CGO_ENABLED=1 sh -eu <<'INSIDE'
grep PRETTY_NAME /etc/os-release
scripts/install-needs build >/dev/null </dev/null
go run ./scripts/image toolchain
scripts/cross "$(ls build/toolchain)" go list -deps -export -f '{{if .CgoFiles}}{{.ImportPath}} {{.Export}}{{end}}' . >/tmp/cgo
while read -r package compiled; do
	rm "$compiled"
	echo "compiling again: $package"
done </tmp/cgo
make -s build
go run ./scripts/image -formats '' -out /
INSIDE
