# The steps of TestHTTPS. The argument names one.
set -eu

deploy() {
	mkdir -p "$1"
	echo "services: {web: {image: 'images.invalid/site:2', pull_policy: never, restart: always, command: site, environment: {VERSION: $2}, x-corebox: {https: '$1.test:8080'}}}" >"$1/compose.yaml"
	appctl deploy -f "$1/compose.yaml" --timeout 20m --settle 0s
}

page() { curl -sSf --cacert root.pem -d order "https://$1.test"; }

expiry() { appctl ls -p "$1" -o json | jq -r '.[0].certificates[0].expires'; }

under_load() {
	rm -f ended
	while [ ! -e ended ]; do page shop && page blog || touch failed; sleep 1; done >/dev/null &
	status=0
	"$@" || status=$?
	touch ended
	wait
	[ $status = 0 ] && [ ! -e failed ]
}

prepare() {
	nodectl init --timeout 10m
	echo 127.0.0.1 shop.test blog.test >>/etc/hosts
	for name in caddy site pebble; do docker import $name.tar images.invalid/$name:2; done
	echo '{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": "acme.crt", "privateKey": "acme.key",
		"httpPort": 80, "tlsPort": 443, "certificateValidityPeriod": '"${VALIDITY:-240}"'}}' >pebble.json
	docker run -d --network host -v "$PWD:/work:ro" -w /work -e PEBBLE_VA_NOSLEEP=1 -e PEBBLE_WFE_NONCEREJECT=0 -e PEBBLE_AUTHZREUSE=0 images.invalid/pebble:2 /usr/bin/pebble -config pebble.json
	until curl -sf --cacert acme.crt https://127.0.0.1:15000/roots/0 >root.pem; do sleep 1; done
	appctl https --image images.invalid/caddy:2 --acme-server https://127.0.0.1:14000/dir --acme-ca acme.crt
}

first_deploys() { deploy shop s1 && deploy blog b1; }

deploy_and_renew() {
	before=$(expiry shop)
	deploy shop s2 || return
	deploy shop bad 2>&1 | grep 'this version is broken' || return
	while [ "$(expiry shop)" = "$before" ]; do sleep 5; done
}

changes() { under_load deploy_and_renew; }

"$1"
