# Writes one root file system that stands in for all images of the conformance suite.
# Arguments: the archive, and the directory that releases/build has filled.
set -eu
root=$(mktemp -d)
trap 'rm -r "$root"' EXIT
chmod 755 "$root"
sh "$(dirname "$0")/image.sh" "$1" /bin/busybox /bin/bash /bin/nc /bin/ip /bin/ss /usr/bin/curl /usr/bin/dig /usr/bin/getent /usr/bin/hostname
tar -xf "$1" -C "$root"
cd "$root"
ln -sf /usr/local/bin/bash bin/sh # busybox's shell would prefer its own nc and ip
ln -s /usr/local/bin/bash bin/bash
ln -s ../bin usr/bin
mkdir -p root uploads var/run var/log usr/local/apache2/htdocs
echo '<html><body><h1>It works!</h1></body></html>' >usr/local/apache2/htdocs/index.html
printf 'root:x:0:0::/root:/bin/sh\nuser-defined-in-image:x:1000:1000::/:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n' >etc/passwd
printf 'root:x:0:\nuser-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\n' >etc/group
cp "$2/agnhost" "$2"/localhost.* "$2/data.json" "$2/nautilus.jpg" .
ln -s agnhost agnhost-2
install -m 6755 "$2/nonewprivs" usr/local/bin/nnp
cat >usr/local/bin/until-term <<'END'
#!/bin/sh
# Runs a command that, as PID 1, would ignore SIGTERM.
trap 'exit 0' TERM INT
"$@" &
wait
END
chmod +x usr/local/bin/until-term
tar -cf "$1" .
