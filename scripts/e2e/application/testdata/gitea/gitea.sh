#!/bin/sh
# As the official image does, this makes a config of the variables GITEA__SECTION__KEY, and runs Gitea as the user git.
set -e
if [ "$(id -u)" = 0 ]; then
	mkdir -p /data/git
	chown git /data /data/git
	exec start-stop-daemon -S -n gitea-image -c git -a "$0" -- "$@"
fi
export HOME=/data/git USER=git GITEA_WORK_DIR=/data
config=/data/custom/conf/app.ini
if [ ! -e $config ]; then
	mkdir -p "${config%/*}"
	env | sed -nE 's/^GITEA__([a-z]+)__(.*)/[\1]\n\2/p' >$config
fi
exec gitea --config $config "$@"
