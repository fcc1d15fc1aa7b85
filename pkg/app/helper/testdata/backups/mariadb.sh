#!/bin/bash
# Takes the steps of the official image: a temporary server without TCP creates the database and runs the init scripts.
# The health check gets a user whose random password is kept in the volume.
set -eu
shopt -s nullglob
data=/var/lib/mysql
options=(--user=mysql --datadir=$data --skip-name-resolve --innodb-log-file-size=8M)
mkdir -p /run/mysqld
chown -R mysql $data /run/mysqld
if [ ! -d $data/mysql ]; then
	mariadb-install-db "${options[@]}" --rpm --auth-root-authentication-method=normal --skip-test-db
	mariadbd "${options[@]}" --skip-networking &
	until mariadb -e 'select 1' 2>/dev/null; do sleep 0.5; done
	secret=$RANDOM$RANDOM
	printf '[client]\nuser=healthcheck\npassword=%s\n' "$secret" >$data/.my-healthcheck.cnf
	mariadb -e "create database $MARIADB_DATABASE; create user healthcheck@'127.0.0.1' identified by '$secret'; set password = password('$MARIADB_ROOT_PASSWORD')"
	for script in /docker-entrypoint-initdb.d/*.sql; do MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb "$MARIADB_DATABASE" <"$script"; done
	kill $!
	wait
fi
exec mariadbd "${options[@]}"
