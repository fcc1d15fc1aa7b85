#!/bin/sh
# A bad release destroys the repositories and their table as it starts, and exits. The argument is the path of psql.
set -e
PGPASSWORD=$GITEA__database__PASSWD "$1" -h db -U gitea -c 'DROP TABLE repository'
rm -r /data/data/gitea-repositories
echo the repositories are gone
exit 1
