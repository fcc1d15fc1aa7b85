# $OLD is the released binary; the applets on PATH are this version's.
ip link set lo up
trap 'kill -9 $pid' EXIT
start() {
	"$@" --data-dir data --enable-v2 2>>log &
	pid=$!
	for _ in $(seq 600); do curl -fs localhost:2379/health >/dev/null && return; sleep 0.1; done
	tail log; exit 1
}
crash() { kill -9 $pid; wait $pid || true; }
ctl() { kvctl --dial-timeout 60s --command-timeout 60s --user root:secret "$@"; }
dump() {
	ctl get '' --prefix -w json | jq -c '.header.revision, .kvs[]'
	ctl get /history --rev "$kept"
	if ctl get /history --rev 2; then exit 1; fi # compacted
	ctl lease timetolive --keys "$lease" | sed 's/remaining([0-9]*s)//'
	ctl user get alice --detail
	ctl auth status | head -1
	ctl quota list
	curl -fsS -u root:secret 'localhost:2379/v2/keys/v2?recursive=true&sorted=true' | jq -c 'del(..|.ttl?)'
}

start "$OLD" kvd
old() { "$OLD" kvctl --dial-timeout 60s --command-timeout 60s "$@"; }
for i in 1 2 3 4 5; do old put /history "$i"; done
kept=5
old compaction 4
head -c 1000000 /dev/urandom | old put /large
old put /deleted 1
old del /deleted
lease=$(old lease grant 86400 | cut -d' ' -f2)
old put --lease "$lease" /leased 1
old quota set /team/ --keys 10
curl -fsS -X PUT -d dir=true localhost:2379/v2/keys/v2/empty
curl -fsS -X PUT -d value=1 -d ttl=86400 localhost:2379/v2/keys/v2/expiring
curl -fsS -X POST -d value=job localhost:2379/v2/keys/v2/queue
old role add web
old role grant-permission web readwrite --prefix /web/
old user add alice:password
old user grant-role alice web
old user add root:secret
old auth enable
old --user root:secret snapshot save backup.db
dump >want
grep -q '"lease":' want
crash

echo 'the data directory, as a crash left it'
start kvd
dump >got
cmp want got
kvctl --dial-timeout 60s --command-timeout 60s --user alice:password put /web/new 1
dump >want-after
crash

echo 'and back, as in a rollback'
start "$OLD" kvd
dump >got
cmp want-after got
crash

echo 'a backup of the release'
rm -r data
kvctl snapshot restore backup.db --data-dir data
start kvd
dump >got
cmp want got
crash

if "$OLD" kvd --help | grep -q backup-url; then
	echo 'continuous backups, written by both in turn and read by both'
	rm -r data
	mkdir backups
	stop() { kill $pid; wait $pid; }
	round=0
	for program in "$OLD" env "$OLD" env; do
		round=$((round + 1))
		start "$program" kvd --backup-url "$PWD/backups" --backup-log-interval 100ms
		for _ in $(seq 600); do curl -fs localhost:2379/metrics | grep -q '^kvd_backup_revision [1-9]' && break; sleep 0.1; done
		kvctl --command-timeout 60s put /round "$round"
		stop
	done
	kvctl backup verify backups --replay
	"$OLD" kvctl backup verify backups
	for program in "$OLD" env; do
		for round in 1 2 4; do
			rm -r data
			"$program" kvctl backup restore backups --to-revision $((round + 1)) --data-dir data
			start kvd
			test "$(kvctl --command-timeout 60s get /round --print-value-only)" = "$round"
			stop
		done
	done
fi
trap - EXIT
