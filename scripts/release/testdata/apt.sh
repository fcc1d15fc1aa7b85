# Runs in a clean Debian root that has /corebox.deb, and prints "installed and purged" if all is well.
export DEBIAN_FRONTEND=noninteractive
names='appctl box boxd corebox kvctl kvd nodectl updatectl updateserver'

apt-get install --simulate --install-recommends /corebox.deb | grep -q '^Inst qemu-system-x86 ' # what it recommends exists
apt-get install --yes --no-install-recommends /corebox.deb
[ -z "$(dpkg --verify corebox)" ]
for name in $names; do
	"$name" --version | grep -q "^$name (corebox) "
done
for name in $names corebox-live corebox-vm; do
	man --warnings "$name" >/tmp/page 2>/tmp/warnings
	[ ! -s /tmp/warnings ] || { cat /tmp/warnings; exit 1; }
done
man nodectl | sed -n '/^ *nodectl group set$/,/Example:/p' | grep -q -e '--selector LABELS'
printf '#cloud-config\nhostname: web1\n' | nodectl config check -
nodectl status 2>&1 | grep -q 'not a corebox node'

cd /tmp
kvd --listen-client-urls unix://client:1 --advertise-client-urls unix://client:1 --listen-peer-urls unix://peer:1 >log 2>&1 &
kvd=$!
trap 'kill $kvd' EXIT
export KVCTL_ENDPOINTS=unix://client:1 KVCTL_COMMAND_TIMEOUT=2m
kvctl put key value
[ "$(kvctl get key --print-value-only)" = value ]
trap - EXIT
kill $kvd
wait $kvd

apt-get install --yes --no-install-recommends --reinstall /corebox.deb
apt-get purge --yes corebox
[ -z "$(find /usr /etc -name '*corebox*' -o -name 'kvctl*' -o -name kvd)" ]
echo 'installed and purged'
