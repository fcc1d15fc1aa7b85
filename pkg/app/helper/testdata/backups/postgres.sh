#!/bin/bash
# Takes the steps of the official image: a temporary server without TCP creates the database and runs the init scripts.
set -eu
shopt -s nullglob
export PGUSER=${POSTGRES_USER:-postgres}
if [ "$(id -u)" = 0 ]; then
	mkdir -p /var/run/postgresql
	chown -R postgres $PGDATA /var/run/postgresql
	chmod 700 $PGDATA
	exec start-stop-daemon -S -n none -c postgres -a "$0"
fi
if [ ! -s $PGDATA/PG_VERSION ]; then
	echo "$POSTGRES_PASSWORD" >/tmp/password
	initdb -U "$PGUSER" --no-locale --no-sync --pwfile /tmp/password --auth-local trust --auth-host scram-sha-256
	echo 'host all all all scram-sha-256' >>$PGDATA/pg_hba.conf
	echo 'jit = off' >>$PGDATA/postgresql.conf
	pg_ctl -w -o "-c listen_addresses=''" start
	psql -v ON_ERROR_STOP=1 -c "create database $POSTGRES_DB" postgres
	for script in /docker-entrypoint-initdb.d/*.sql; do psql -v ON_ERROR_STOP=1 -f "$script" "$POSTGRES_DB"; done
	pg_ctl -w -m fast stop
fi
exec postgres -c 'listen_addresses=*'
