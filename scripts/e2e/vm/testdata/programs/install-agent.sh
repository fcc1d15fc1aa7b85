# Installs a monitoring agent from a mirror, with the steps and options that vendors' installers use.
set -euo pipefail
eval set -- "$(getopt -o m: -l mirror: -- "$@")"
mirror=$2

[ "$(getconf LONG_BIT)" = 64 ]
ldd --version | grep -qiE 'gnu libc|glibc'
curl -V | grep -q https
fetch() { curl -q -1fsSL --retry 3 --retry-max-time 60 "$@"; }
version=$(fetch "$mirror/latest" | grep -oP '"tag_name": "v\K[^"]+')

cd "$(mktemp -d)"
fetch -C - -O "$mirror/agent.tar.gz"
fetch "$mirror/sums" | sha256sum -c --quiet
tar -xzf agent.tar.gz --transform 's/-[0-9.]*$//'
install -b -m 755 agent /opt/bin/agent
useradd --system --home /nonexistent --shell /bin/false agent
rm -r "$PWD"
[ "$(uname -s)" = Linux ]
su -s /bin/sh agent -c '/opt/bin/agent --version' >/dev/null 2>&1

cat >/etc/systemd/system/agent.service <<UNIT
[Service]
User=agent
ExecStart=/opt/bin/agent --collector.disable-defaults --collector.loadavg
UNIT
systemctl daemon-reload
systemctl start agent
echo "installed $version"
fetch --retry 100 --retry-max-time 600 --retry-delay 2 --retry-connrefused localhost:9100/metrics | grep -o '^node_load1\b'
