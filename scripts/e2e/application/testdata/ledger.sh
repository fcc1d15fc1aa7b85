#!/bin/sh
# A CGI program that stores its query as a record: in Postgres if PGHOST is set, and otherwise in a file.
# It responds with the service's version, its secret and all records, one a line.
set -e
if [ -n "$PGHOST" ]; then
	[ -z "$QUERY_STRING" ] || psql -Xqc "INSERT INTO records VALUES ('$QUERY_STRING')"
	records=$(psql -XAtc 'TABLE records')
else
	[ -z "$QUERY_STRING" ] || echo "$QUERY_STRING" >>/data/records
	records=$(cat /data/records 2>/dev/null || true)
fi
printf 'Content-Type: text/plain\r\n\r\n%s\n%s\n%s\n' "$VERSION" "$(cat /run/secrets/token 2>/dev/null)" "$records"
