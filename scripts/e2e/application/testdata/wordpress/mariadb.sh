#!/bin/sh
# The part of the official image's entry point that WordPress needs.
set -e
data=/var/lib/mysql
mkdir -p $data /run/mysqld
chown mysql $data /run/mysqld
options="--no-defaults --user=mysql --datadir=$data --skip-name-resolve --innodb-log-file-size=8M"

# setting prints a variable by the end of its name, in any of its spellings.
setting() {
	for name in MARIADB_$1 MYSQL_$1; do
		eval "value=\$$name file=\$${name}_FILE"
		[ -z "$file" ] || value=$(cat "$file")
		[ -z "$value" ] || break
	done
	echo "$value"
}

if [ ! -d $data/mysql ]; then
	root=$(setting ROOT_PASSWORD)
	[ -z "$(setting RANDOM_ROOT_PASSWORD)" ] || root=$(cat /proc/sys/kernel/random/uuid)
	cat >/tmp/users.sql <<-END
		FLUSH PRIVILEGES;
		ALTER USER root@localhost IDENTIFIED BY '$root';
		CREATE DATABASE $(setting DATABASE);
		GRANT ALL ON $(setting DATABASE).* TO '$(setting USER)'@'%' IDENTIFIED BY '$(setting PASSWORD)';
	END
	mariadb-install-db $options --force --skip-test-db --auth-root-authentication-method=normal --extra-file=/tmp/users.sql
fi
exec mariadbd $options
