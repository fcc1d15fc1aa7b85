#!/bin/sh
# The part of the official image's entry point that the tests need.
set -e
data=/var/lib/postgresql/data
if [ "$(id -u)" = 0 ]; then
	mkdir -p $data /run/postgresql /var/run/postgresql
	chown postgres $data /var/run/postgresql
	chmod 700 $data
	exec start-stop-daemon -S -n postgres-image -c postgres -a "$0"
fi
if [ ! -e $data/PG_VERSION ]; then
	echo "$POSTGRES_PASSWORD" >/tmp/password
	initdb -D $data --no-locale --no-sync -E UTF8 -U "${POSTGRES_USER:-postgres}" --pwfile /tmp/password --auth-local trust --auth-host md5
	[ -z "${POSTGRES_DB:-}" ] || echo "CREATE DATABASE $POSTGRES_DB" | postgres --single -F -D $data postgres
	echo 'host all all all md5' >>$data/pg_hba.conf
fi
exec postgres -D $data -c 'listen_addresses=*' -c jit=off
