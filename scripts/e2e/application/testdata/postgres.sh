#!/bin/sh
# The part of the official image's entry point that the tests need.
set -e
[ "${1:-postgres}" = postgres ] || exec "$@"
data=${PGDATA:-/var/lib/postgresql/data}
if [ "$(id -u)" = 0 ]; then
	mkdir -p "$data" /run/postgresql /var/run/postgresql
	chown -R postgres "$data" /var/run/postgresql
	chmod 700 "$data"
	exec start-stop-daemon -S -n postgres-image -c postgres -a "$0" -- "$@"
fi
[ $# = 0 ] || shift
user=${POSTGRES_USER:-postgres}
if [ ! -e "$data/PG_VERSION" ]; then
	for old in /var/lib/postgresql /var/lib/postgresql/data /var/lib/postgresql/*/docker; do
		if [ "$data" = "/var/lib/postgresql/$PG_MAJOR/docker" ] && [ -e "$old/PG_VERSION" ]; then
			echo "Error: there appears to be PostgreSQL data in $old" >&2
			exit 1
		fi
	done
	echo "${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}" >/tmp/password
	initdb -D "$data" --no-locale --no-sync -E UTF8 -U "$user" --pwfile /tmp/password --auth-local trust --auth-host md5
	database=${POSTGRES_DB:-$user}
	[ "$database" = postgres ] || echo "CREATE DATABASE \"$database\"" | postgres --single -F -D "$data" postgres
	echo 'host all all all md5' >>"$data/pg_hba.conf"
	if [ -d /docker-entrypoint-initdb.d ]; then
		pg_ctl -D "$data" -o "-c listen_addresses=''" -w start
		for script in /docker-entrypoint-initdb.d/*.sql; do
			[ ! -e "$script" ] || PGHOST= psql -v ON_ERROR_STOP=1 -U "$user" -d "$database" -f "$script"
		done
		pg_ctl -D "$data" -m fast -w stop
	fi
fi
exec postgres -D "$data" -c 'listen_addresses=*' -c jit=off "$@"
