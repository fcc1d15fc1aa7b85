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
if [ "$1" = web ]; then
	# The test makes it fail with these files. A restart repairs it.
	rm -f /tmp/error /tmp/hang
	[ -z "$ERROR" ] || touch /tmp/error
	cat >/www/cgi-bin/index.cgi <<-'END'
		#!/bin/sh
		while [ -e /tmp/hang ]; do sleep 1; done
		if [ -e /tmp/error ]; then printf 'Status: 500 Error\r\n\r\n'; else printf 'Content-Type: text/plain\r\n\r\nweb\n'; fi
	END
	chmod +x /www/cgi-bin/index.cgi
else
	echo "$1" >/www/index.html
fi
httpd -p 81 -h /www # for the published port, because the port for HTTPS must not be one
exec httpd -f -h /www
