# Is init of a host that runs Docker's own daemon, and offers only OpenSSH. Its user owner is in the group docker.
# Arguments: a directory for its files, that of scripts/box/peers/docker, the prefix of OpenSSH, the owner's public key, and
# the certificate of the registry. It needs namespaces for mounts and processes.
set -eu
dir=$1 peers=$2 openssh=$3
mount -t tmpfs none /run
mkdir -p "$dir/home/owner" "$dir/etc" "$dir/work" "$dir/var" "$dir/var-work" "$dir/docker"
mount -t overlay none -o "lowerdir=/etc,upperdir=$dir/etc,workdir=$dir/work" /etc
mount -t overlay none -o "lowerdir=/var,upperdir=$dir/var,workdir=$dir/var-work" /var
mount --bind "$peers" /opt
mount --bind "$dir/home" /home
mkdir -p /var/empty /etc/ssh /etc/docker
echo nameserver 10.77.0.1 >/etc/resolv.conf
printf 'root:x:0:0::/root:/bin/sh\nsshd:x:900:900::/var/empty:/bin/false\nowner:*:1000:1000::/home/owner:/bin/sh\n' >/etc/passwd
printf 'root:x:0:\nowner:x:1000:\ndocker:x:999:owner\n' >/etc/group
install -m 644 "$4" /etc/ssh/owner.pub
echo '{"cliPluginsExtraDirs": ["/opt/cli-plugins"]}' | install -D -m 644 /dev/stdin /home/owner/.docker/config.json
chown -R owner: /home/owner

export PATH=/opt/usr/sbin:/opt/usr/bin:/usr/sbin:/usr/bin SSL_CERT_FILE="$5"
ssh-keygen -q -t ed25519 -N '' -f "$dir/host_key"
"$openssh/bin/sshd" -D -e -f /dev/null -h "$dir/host_key" -o AuthorizedKeysFile=/etc/ssh/owner.pub -o "SetEnv PATH=$PATH" -o PerSourcePenalties=no &
dockerd --data-root "$dir/docker" --exec-opt native.cgroupdriver=cgroupfs --iptables=false &
wait
