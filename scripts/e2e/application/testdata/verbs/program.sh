#!/bin/sh
# Every service of TestEveryVerb. The argument is its name, and the image sets RELEASE.
if [ -n "$CRASH" ] || [ -e "/faults/$1" ]; then
	echo "$1 is broken"
	exit 1
fi
if [ "$1" = db ]; then
	# A later release converts the data as it starts. The marker stays if that is cut short.
	if [ -e /orders/format ] && [ "$(cat /orders/format)" -lt "$RELEASE" ]; then
		marker=$(mktemp /orders/converting.XXXXXX)
		sleep 5
		rm "$marker"
	fi
	echo "$RELEASE" >/orders/format
fi
mkdir -p /www/cgi-bin
if [ -n "$ERROR" ]; then
	printf '#!/bin/sh\nprintf "Status: 500 Error\\r\\n\\r\\n"\n' >/www/cgi-bin/index.cgi
	chmod +x /www/cgi-bin/index.cgi
else
	echo "$1" >/www/index.html
fi
httpd -p 81 -h /www # for the published port, because the port for HTTPS must not be one
exec httpd -f -h /www
