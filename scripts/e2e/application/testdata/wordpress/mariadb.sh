#!/bin/sh
# The part of the official image's entry point that WordPress needs.
set -e
data=/var/lib/mysql
mkdir -p $data /run/mysqld
chown mysql $data /run/mysqld
options="--no-defaults --user=mysql --datadir=$data --skip-name-resolve --innodb-log-file-size=8M"
if [ ! -d $data/mysql ]; then
	cat >/tmp/users.sql <<-END
		FLUSH PRIVILEGES;
		ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
		CREATE DATABASE $MARIADB_DATABASE;
		GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
	END
	mariadb-install-db $options --force --skip-test-db --auth-root-authentication-method=normal --extra-file=/tmp/users.sql
fi
exec mariadbd $options
