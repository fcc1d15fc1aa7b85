#!/bin/sh
# The part of the official image's entry point that the tests need.
set -e
[ "$1" = mysqld ] || exec "$@"
data=/var/lib/mysql
mkdir -p $data
chown mysql $data
set -- mysqld --no-defaults --user=mysql --datadir=$data --skip-name-resolve --performance-schema=OFF
if [ ! -d $data/mysql ]; then
	"$@" --initialize-insecure
	"$@" --daemonize --skip-networking
	root=${MYSQL_ROOT_PASSWORD:-$(cat "$MYSQL_ROOT_PASSWORD_FILE")}
	mysql -u root <<-END
		ALTER USER root@localhost IDENTIFIED BY '$root';
		CREATE DATABASE $MYSQL_DATABASE;
		CREATE USER '$MYSQL_USER'@'%' IDENTIFIED BY '$MYSQL_PASSWORD';
		GRANT ALL ON $MYSQL_DATABASE.* TO '$MYSQL_USER'@'%';
	END
	MYSQL_PWD=$root mysqladmin -u root shutdown
fi
exec "$@"
