# A tour. Paste it into a shell in this directory, whole or a step at a time.
export COREBOX_VM_DIR=build/cluster/vm
on() { node=$1; shift; build/corebox vm ssh "$node" sudo "$@" </dev/null; }
until [ "$(on node1 nodectl nodes | grep -cw healthy)" = 3 ]; do sleep 2; done
on node1 nodectl nodes

# 1. Write on one node, read on another.
on node1 kvctl put /greeting hello
on node2 kvctl get /greeting

# 2. Push one config that starts a web container on every node.
build/corebox vm ssh node1 sudo nodectl group set web --parallel 3 --timeout 15m -f - <scripts/cluster/web.bu
for node in node1 node2 node3; do until on $node curl -fs localhost; do sleep 5; done; done

# 3. Find it by DNS, from a container.
until [ "$(on node3 nodectl services | grep -c '^web ')" = 3 ]; do sleep 2; done
on node3 box run --rm busybox nslookup -type=a web.service.corebox
on node3 box run --rm busybox wget -qO- http://web.service.corebox/

# 4. Roll out an OS update, while a client on this host keeps writing to all three endpoints.
client=$(mktemp -d)
on node1 nodectl credentials tour --role application --dir - | tar -xC $client --strip-components 1
endpoints=$(build/corebox vm status -o json | build/corebox jq -r 'map("https://127.0.0.1:\(.ports["2379"])") | join(",")')
kv() { build/corebox kvctl --endpoints $endpoints --cacert $client/ca.pem --cert $client/cert.pem --key $client/key.pem "$@"; }
(i=0; until [ -e $client/stop ]; do i=$((i + 1)); kv put /tour/$i $i >/dev/null 2>>$client/failed && echo /tour/$i; sleep 1; done >$client/acknowledged) &
writer=$!
COREBOX_RELEASE_PASSPHRASE=throwaway build/corebox updatectl release promote --repo build/cluster/www/repository --keys build/cluster/keys 1.1.0 stable
for node in node1 node2 node3; do on $node updatectl check; done
for node in node1 node2 node3; do until on $node updatectl history 2>/dev/null | grep '1\.1\.0  *completed'; do sleep 15; done; done
touch $client/stop; wait $writer
kv --command-timeout 1m get --prefix --keys-only /tour/ >$client/stored
echo "$(wc -l <$client/acknowledged) writes acknowledged, $(grep -cvxFf $client/stored $client/acknowledged) of them lost"

# 5. Destroy a node and replace it. The new one gets the data and the web container.
build/corebox vm destroy node3
on node1 nodectl remove node3
build/corebox vm up --quiet --image build/cluster/1.1.0/corebox.raw </dev/null
until on node3 curl -fs localhost; do sleep 5; done
on node3 kvctl get /greeting
on node3 nodectl nodes

# To stop the nodes: build/corebox vm down. To start over: make cluster FRESH=1
